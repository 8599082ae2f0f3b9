package exec

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestHostUsage(t *testing.T) {
	h := &hostSampler{proc: t.TempDir(), dataDir: t.TempDir()}
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(h.proc, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const cores = "\ncpu0 0 0 0 0 0 0 0 0\ncpu1 0 0 0 0 0 0 0 0\n"
	write("meminfo", "MemTotal: 4096 kB\nMemFree: 1 kB\nMemAvailable: 1024 kB\n")
	write("stat", "cpu  9000 0 0 1000 0 0 0 0"+cores)
	h.sampleCPU()
	write("stat", "cpu  9050 0 50 1200 100 0 0 0"+cores)
	h.sampled = time.Time{}
	u := h.usage()
	if u.Cores != 2 || u.CPU != 0.5 || u.MemoryBytes != 3<<20 || u.MemoryTotalBytes != 4<<20 || u.DiskTotalBytes <= u.DiskBytes {
		t.Errorf("got %+v, want half a core of 2, 3 MiB of 4, and a disk", *u)
	}
}
