package podman

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	sup "github.com/supnode/supnode/supervisor"
)

func TestRestartDoesNotPostponeCollection(t *testing.T) {
	config, long := Config{DataDir: t.TempDir(), Log: hclog.NewNullLogger()}, time.Now().Add(-2*time.Hour)
	e, stored := New(config), map[string]listed{}
	for _, id := range []string{"old", "previous"} {
		e.inventory.Images[sup.Image(id)], e.inventory.Pulled[id], stored[id] = &entry{Image: Image{ID: id}, Used: long}, &pulled{At: long}, listed{ID: id}
	}
	e.expire([]sup.Image{"previous"}, stored, time.Now(), 3*time.Hour, false)
	e.Close()
	e = New(config)
	defer e.Close()
	if got := e.expire(nil, stored, time.Now(), time.Hour, false); !slices.Equal(got, []string{"old"}) {
		t.Errorf("the images to remove are %v, want old", got)
	}
}

func TestCollectionSavesOnlyChanges(t *testing.T) {
	e := New(Config{DataDir: t.TempDir(), Log: hclog.NewNullLogger()})
	defer e.Close()
	e.inventory.Images["web"] = &entry{Image: Image{ID: "1"}, Used: time.Now()}
	var saves []bool
	for _, keep := range [][]sup.Image{{"web"}, {"web"}, nil, nil} {
		e.expire(keep, map[string]listed{"1": {}}, time.Now(), time.Hour, false)
		saves = append(saves, os.Remove(filepath.Join(e.config.DataDir, inventoryFile)) == nil)
	}
	if want := []bool{true, false, true, false}; !slices.Equal(saves, want) {
		t.Errorf("the collections saved the inventory: %v, want %v", saves, want)
	}
}

func TestInterruptedPullLeavesNoPrunedImageVerified(t *testing.T) {
	dir := t.TempDir()
	interruptPullAfterPrune(t, dir)
	wantOnlyPresentVerified(t, dir)
}

// interruptPullAfterPrune begins a pull on a node that has verified the images "present" and "pruned".
func interruptPullAfterPrune(t *testing.T, dataDir string) {
	t.Setenv("PATH", t.TempDir()) // without podman, the pull never finishes
	config, storage := Config{DataDir: dataDir, Log: hclog.NewNullLogger()}, t.TempDir()
	if err := os.WriteFile(filepath.Join(storage, "images.json"), []byte(`[{"id": "present"}]`), 0o600); err != nil {
		t.Fatal(err)
	}
	e := New(config)
	defer e.Close()
	e.storage = func() storageDirs { return storageDirs{storage, storage, storage, storage} }
	e.recordsComplete.Store(true)
	for key, id := range map[sup.Image]string{"db": "present", "web": "pruned", "mirror/web": "pruned"} {
		e.inventory.Images[key] = &entry{Image: Image{ID: id}}
	}
	e.save()
	e.syncInventory()
	if _, err := e.pullAndRecord(t.Context(), &pull{}, "docker://", "localhost/web:1", nil); err == nil {
		t.Fatal("the pull succeeded")
	}
}

func wantOnlyPresentVerified(t *testing.T, dataDir string) {
	t.Helper()
	restarted := New(Config{DataDir: dataDir, Log: hclog.NewNullLogger()})
	defer restarted.Close()
	if got := restarted.verifiedIDs(); !slices.Equal(got, []string{"present"}) {
		t.Errorf("the verified images are %v, want only present", got)
	}
}
