package fsm

import (
	"time"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

var _ = addFeature(combinedFeature{
	actions: []action{{2, func(g *scenario) *Command {
		if !feature.Backups.In(g.s.Version()) {
			return nil
		}
		k := oneOf(g, StateBackup, PruneBackup, RestoreBackup, VolumeKey(appName, "x"), VolumeKey(appName, "y"))
		r := BackupRecord{
			Key: k, Repository: "r", Copy: g.s.Volume(k).Copy, First: 1, Last: 2, Size: 3, Duration: 4,
			FailingSince: 5, FailedAt: 6, Failure: "restic failed", Output: "no space", Replaced: []string{"old"},
		}
		if g.s.has(feature.SafeRestores) {
			r.Final, r.Mismatch, r.Contents, r.FailedPolicy, r.LongPauses = 7, true, "contents", "policy", 2
			r.Damaged, r.Broken, r.RepairedAt = true, []string{"0a1b2c3d"}, 8
			r.Stopped = []sup.Key{{Supervisor: appName, Child: "a"}}
		}
		return &Command{RecordBackup: &RecordBackup{r}}
	}}},
	specOptions: []func(*scenario, *sup.Spec){func(g *scenario, s *sup.Spec) {
		if feature.Backups.In(g.s.Version()) {
			s.Backups = map[sup.ChildID]sup.BackupPolicy{"x": oneOf(g,
				sup.BackupPolicy{Method: sup.BackupOff},
				sup.BackupPolicy{Every: sup.Of(time.Hour), Keep: sup.Of(48 * time.Hour), MaxPause: sup.Of(time.Second)},
				sup.BackupPolicy{Command: []string{"dump"}, Child: "a", Path: "data"},
			)}
		}
	}},
	invariant: func(g *scenario, _ Entry) func(Applied) {
		before := g.s.Volumes("")
		return func(Applied) {
			for i := 1; i < len(g.s.backups); i++ {
				if compareBackup(g.s.backups[i-1], g.s.backups[i].Key) >= 0 {
					g.Fatalf("the record of %s is out of order", g.s.backups[i].Key)
				}
			}
			for _, was := range before {
				if v := g.s.Volume(was.Key); was.Copy != "" && v.Copy == was.Copy && v.Created != was.Created {
					g.Fatalf("the origin of copy %s changed from %v to %v, want it unchanged",
						v.Copy, was.Created, v.Created)
				}
			}
		}
	},
})
