package identity

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestP5InstanceChangesWithBootAndFile(t *testing.T) {
	defer func(was string) { bootIDFile = was }(bootIDFile)
	bootIDFile = filepath.Join(t.TempDir(), "boot_id")
	start := func(dir, boot string) uint64 {
		t.Helper()
		if err := os.WriteFile(bootIDFile, []byte(boot), 0o600); err != nil {
			t.Fatal(err)
		}
		id, err := Open(t.Context(), Options{Dir: dir, Name: "n1"})
		if err != nil {
			t.Fatal(err)
		}
		defer id.Close()
		return id.Instance()
	}
	dir := filepath.Join(t.TempDir(), "data")
	first := start(dir, "a")
	if start(dir, "a") != first {
		t.Error("a restart changed the instance")
	}
	if start(dir+"2", "a") == first {
		t.Error("two directories have one instance")
	}
	previous := first
	for _, boot := range []string{"b", "", ""} {
		instance := start(dir, boot)
		if instance == previous {
			t.Errorf("boot ID %q kept the instance", boot)
		}
		previous = instance
	}
}

func TestP5RestartInPlaceKeepsInstanceWithoutBootID(t *testing.T) {
	defer func(was string) { bootIDFile = was }(bootIDFile)
	bootIDFile = filepath.Join(t.TempDir(), "hidden")
	o := Options{Dir: filepath.Join(t.TempDir(), "data"), Name: "n1"}
	start := func() uint64 {
		t.Helper()
		id, err := Open(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		defer id.Close()
		return id.Instance()
	}
	first := start()
	var err error
	if o.Locked, err = os.OpenFile(filepath.Join(o.Dir, File), os.O_RDWR, 0); err != nil {
		t.Fatal(err)
	}
	if start() != first {
		t.Error("a restart in place changed the instance")
	}
	if o.Locked = nil; start() == first {
		t.Error("a new process, which may run on a clone, has the same instance")
	}
}

func TestP5RefusedCopyStartsOnlyAfterAdopt(t *testing.T) {
	o := Options{Dir: filepath.Join(t.TempDir(), "data"), Name: "n1"}
	id, err := Open(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	_ = id.MarkCopy("node n1 is already running at there")
	id.Close()
	if _, err := Open(t.Context(), o); err == nil || !strings.Contains(err.Error(), "running at there") {
		t.Fatalf("opening a refused copy: %v", err)
	}
	if _, err := Adopt(o.Dir); err != nil {
		t.Fatal(err)
	}
	if id, err = Open(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	id.Close()
}
