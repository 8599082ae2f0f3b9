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
