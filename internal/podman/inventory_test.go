package podman

import (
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
