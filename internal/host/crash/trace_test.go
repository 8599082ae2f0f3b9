package crash

import (
	"os"
	"testing"
	"time"
)

func TestOnlyTheLastTracesAreKept(t *testing.T) {
	dir := t.TempDir()
	var paths []string
	for i := range maxTraces + 2 {
		path, err := SaveTrace(dir, time.Unix(int64(i), 0), "reason", "trace")
		if err != nil {
			t.Fatal(err)
		}
		paths = append(paths, path)
	}
	for i, path := range paths {
		if _, err := os.Stat(path); (err == nil) != (i >= 2) {
			t.Errorf("Stat of trace %d of %d: %v", i+1, len(paths), err)
		}
	}
	if got, want := ReadTrace(paths[2]), "reason\n\ntrace"; got != want {
		t.Errorf("ReadTrace = %q, want %q", got, want)
	}
}
