package e2e

import (
	"encoding/json"
	"os"
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

// hosts is a cluster whose children may have volumes.
type hosts struct{ *harness.Cluster }

// startHosts starts three nodes, of which some are servers. exec is added to that block of their config files.
func startHosts(t *testing.T, servers int, exec string) *hosts {
	h := newHosts(t, servers, exec)
	h.StartNodes(h.Names()...)
	return h
}

func newHosts(t *testing.T, servers int, exec string) *hosts {
	t.Parallel()
	return &hosts{harness.New(t, harness.Config{
		Servers: servers, Volumes: true, Settings: "exec: {" + exec + "}",
		Timing: harness.Lease(time.Second, 10*time.Second), ShutdownTimeout: time.Minute,
	})}
}

func (h *hosts) volume(name sup.ChildID) sup.VolumeInfo {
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
