//go:build integration

package alerts

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/datadir/store"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/expect"
)

// The leader replays an altered log, so its state differs from its peers', violates an invariant and
// names a time zone that it lacks. It then finds a damaged entry and tries to take a snapshot.
func TestIntegrityAlerts(t *testing.T) {
	needPromtool(t)
	c := supnodetest.Start(t, 3, supnodetest.Config(func(cfg *node.Config) {
		cfg.Exec = node.ExecConfig{Enabled: true, Allow: []string{"/**"}}
	}))
	faulty, lagging, healthy := c.Leader(), c.Follower(), scrape(t, c)
	var dir string
	c.Change(faulty, func(cfg *node.Config) { dir = filepath.Join(cfg.DataDir, "raft") })
	c.CutOff(lagging)
	start(t, c.Node(faulty), `{"name": "jobs", "children": [{"id": "MARKER", "command": "/bin/true", "schedule": {"cron": "0 0 29 2 *"}}]}`)

	c.Kill(faulty)
	alterManifest(t, dir, func(s *sup.Spec) {
		s.Intensity.MaxRestarts = -1
		s.Children[0].Schedule.TimeZone = "Missing/Zone"
	})
	c.Join(faulty)
	n := c.Node(faulty)
	c.Wait("the faulty server to lead", func() bool {
		_, _ = n.TransferLeadership(t.Context(), faulty)
		return c.Leader() == faulty
	})
	for n.Status().AppliedIndex < 64 { // the first digest
		expect.NoError(t, n.Upgrade(t.Context()))
	}
	damage(t, store.Path(dir), "MARKER")
	c.Heal(lagging) // it needs the damaged entry

	during := scrapeWhen(t, c, `diverged_peers.*"`+string(faulty), `snapshot_invalid`, `corruptions_total`, `state="blocked"`,
		`kind="replicas_diverged"`, `kind="snapshot_invalid"`, `kind="disk_corrupt"`, `kind="job_blocked"`)
	want := map[string]int{`alertname="SupnodeSchedulesBlocked"`: 1}
	for _, alert := range []string{"ReplicasDiverged", "SnapshotInvalid", "DiskCorruption"} {
		want[fmt.Sprintf(`alertname="Supnode%s", instance=%q`, alert, faulty)] = 1
	}
	expectAlerts(t, healthy, during, want)
}

// alterManifest rewrites the first manifest in a stopped server's log, with valid checksums.
func alterManifest(t *testing.T, dir string, alter func(*sup.Spec)) {
	disk, err := store.Open(store.Options{Dir: dir, Fatal: func(err error) { t.Error(err) }})
	expect.NoError(t, err)
	defer disk.Close()
	for index := uint64(1); ; index++ {
		var e raft.Log
		if expect.NoError(t, disk.Log().GetLog(index, &e)); e.Type != raft.LogCommand {
			continue
		}
		entry, err := fsm.Decode(e.Data)
		expect.NoError(t, err)
		for _, cmd := range entry.Commands {
			if cmd.StartSupervisor != nil {
				alter(&cmd.StartSupervisor.Spec)
				e.Extensions = nil
				e.Data, err = fsm.Encode(entry, format.Version)
				expect.NoError(t, err)
				expect.NoError(t, disk.Log().StoreLog(&e))
				return
			}
		}
	}
}

// damage changes a byte of every occurrence of marker in a file.
func damage(t *testing.T, path, marker string) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	expect.NoError(t, err)
	defer f.Close()
	b, err := io.ReadAll(f)
	expect.NoError(t, err)
	for at := bytes.LastIndex(b, []byte(marker)); at >= 0; at = bytes.LastIndex(b[:at], []byte(marker)) {
		_, err = f.WriteAt([]byte{b[at] ^ 1}, int64(at))
		expect.NoError(t, err)
	}
}
