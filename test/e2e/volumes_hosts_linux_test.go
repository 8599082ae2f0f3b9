//go:build integration

package e2e

import (
	"encoding/json"
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/harness"
)

// volumeHosts is a cluster whose children may have volumes.
type volumeHosts struct{ *harness.Cluster }

// startVolumeHosts starts three nodes, of which some are servers. exec is added to that block of their config files.
func startVolumeHosts(t *testing.T, servers int, exec string) *volumeHosts {
	h := newVolumeHosts(t, servers, exec)
	h.StartNodes(h.Names()...)
	return h
}

func newVolumeHosts(t *testing.T, servers int, exec string) *volumeHosts {
	t.Parallel()
	return &volumeHosts{harness.New(t, harness.Config{
		Servers: servers, Volumes: true, Settings: "exec: {" + exec + "}",
		Timing: harness.Lease(time.Second, 10*time.Second), ShutdownTimeout: time.Minute,
	})}
}

func (h *volumeHosts) volume(name sup.ChildID) sup.VolumeInfo {
	h.Helper()
	var list struct{ Volumes []sup.VolumeInfo }
	out, err := h.Try("supnode volumes list -o json")
	h.Must(err)
	h.Must(json.Unmarshal([]byte(out), &list))
	for _, v := range list.Volumes {
		if v.Name == name {
			return v
		}
	}
	h.Fatalf("there is no volume %s: %s", name, out)
	panic("unreachable")
}
