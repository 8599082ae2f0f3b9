package exec

import (
	"sync"
	"time"

	"github.com/prometheus/procfs"

	"github.com/supnode/supnode/internal/host/diskspace"
	sup "github.com/supnode/supnode/supervisor"
)

// hostSampler measures the whole host.
type hostSampler struct {
	proc, dataDir string

	mu          sync.Mutex
	sampled     time.Time
	busy, total float64 // CPU seconds since the boot
	cores       int
	cpu         float64
}

// sampleCPU returns the cores in use since the previous sample. It keeps a recent result, because
// the kernel counts in ticks.
func (h *hostSampler) sampleCPU() (cpu float64, cores int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if time.Since(h.sampled) < time.Second {
		return h.cpu, h.cores
	}
	fs, err := procfs.NewFS(h.proc)
	if err != nil {
		return 0, 0
	}
	stat, _ := fs.Stat() // no cores after an error
	t := stat.CPUTotal
	busy := t.User + t.Nice + t.System + t.IRQ + t.SoftIRQ + t.Steal
	if total := busy + t.Idle + t.Iowait; total > h.total {
		h.cores = len(stat.CPU)
		h.cpu = float64(h.cores) * min(max((busy-h.busy)/(total-h.total), 0), 1)
		h.sampled, h.busy, h.total = time.Now(), busy, total
	}
	return h.cpu, h.cores
}

// usage returns nil without /proc.
func (h *hostSampler) usage() *sup.HostUsage {
	fs, err := procfs.NewFS(h.proc)
	if err != nil {
		return nil
	}
	var u sup.HostUsage
	u.CPU, u.Cores = h.sampleCPU()
	if m, err := fs.Meminfo(); err == nil && m.MemTotalBytes != nil && m.MemAvailableBytes != nil {
		u.MemoryTotalBytes = int64(*m.MemTotalBytes)
		u.MemoryBytes = u.MemoryTotalBytes - int64(*m.MemAvailableBytes)
	}
	if disk, err := diskspace.Measure(h.dataDir); err == nil {
		u.DiskBytes, u.DiskTotalBytes = disk.Total-disk.Free, disk.Total
	}
	return &u
}
