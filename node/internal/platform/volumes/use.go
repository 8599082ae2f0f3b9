package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/host/durable"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// A disk and the cluster's state can each be replaced by an older image of itself. Each therefore records
// the last use of a copy, and the one that is behind is not trusted.

const (
	// useSuffix ends the name of the file beside a copy that holds its lastUse.
	useSuffix = ".used"
	// useInterval is how often a use is recorded while a child has the volume. An image of the disk that is
	// younger than this may pass for the current files. It is just below three intervals of an idle leader's
	// Ticks, so that its log entry replaces the third.
	useInterval = 59 * time.Second
)

// lastUse is zero for a copy that has recorded none.
type lastUse struct {
	version uint64 // of the last record in which the copy was bound
	at      int64  // Unix ns; it increases with each use even if the clock goes back
}

func (s *store) usePath(k sup.Key, id string) string { return filepath.Join(s.dir(k), id+useSuffix) }

func readUse(path string) (u lastUse) {
	text, _ := os.ReadFile(path)
	if _, err := fmt.Sscan(string(text), &u.version, &u.at); err != nil {
		return lastUse{}
	}
	return u
}

// writeUse overwrites a record of fixed length in place. That is atomic, and works on most full disks.
func writeUse(path string, u lastUse, first bool) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|syscall.O_DSYNC, 0o600) // fsync would commit the journal too
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "%20d %20d\n", u.version, u.at)
	if err = errors.Join(err, f.Close()); err == nil && first {
		err = durable.Sync(filepath.Dir(path))
	}
	return err
}

// note records that a copy is bound in v and, if used is set, that it is being used. A failure must not keep a
// child off a full disk. It is safe, because the state records only what the disk has reported.
func (s *store) note(c localCopy, v fsm.Volume, used bool) {
	next := lastUse{v.Version, c.use.at}
	if used {
		next.at = max(time.Now().UnixNano(), c.use.at+1, v.Used+1)
	}
	if next != c.use {
		_ = writeUse(s.usePath(c.Key, c.Copy.ID), next, c.use == lastUse{})
	}
}

// outlives reports whether a copy was bound again after v retired it, so that v must come from a backup.
func (c localCopy) outlives(v fsm.Volume) bool {
	return c.Copy.State == sup.CopyActive && c.use.version > cmp.Or(v.RetiredAt[c.Copy.ID], v.Version)
}

// staleness explains why the files of a volume's bound copy are out of date, or returns "".
func staleness(v fsm.Volume, held sup.VolumeCopy) string {
	if unixNano(held.LastUsed) >= v.Used {
		return ""
	}
	found := "record no use"
	if held.LastUsed != nil {
		found = "were last used at " + held.LastUsed.UTC().Format(time.RFC3339)
	}
	return fmt.Sprintf("volume %s was last used at %s, but its files on %s %s; mount the current disk, "+
		"or accept the older files with `supnode volumes bind %[1]s %[5]s`",
		v.Key, timeOf(v.Used).Format(time.RFC3339), v.Node, found, v.Copy)
}

func timeOf(unixNano int64) *time.Time {
	if unixNano == 0 {
		return nil
	}
	return new(time.Unix(0, unixNano).UTC())
}

func unixNano(t *time.Time) int64 {
	if t == nil {
		return 0
	}
	return t.UnixNano()
}

// recordUse has the nodes of bound volumes record a use, and then commits what they report. The volumes must
// be sorted by supervisor. The next call makes up for a failure.
func (l leader) recordUse(ctx context.Context, volumes []fsm.Volume) error {
	byNode := map[*fsm.Node][]fsm.Volume{}
	l.server.View(func(s *fsm.State) {
		for _, v := range volumes {
			if n := s.Node(v.Node); n != nil && n.Live() && feature.VolumeUse.In(s.Version()) {
				byNode[n] = append(byNode[n], v)
			}
		}
	})
	reports := peers.FanOut(slices.Collect(maps.Keys(byNode)), func(n *fsm.Node) useReport {
		q := surveyRequest{Volumes: byNode[n], Use: true}
		if first := q.Volumes[0].Key.Supervisor; first == q.Volumes[len(q.Volumes)-1].Key.Supervisor {
			q.Supervisor = first
		}
		reply, _ := l.ask(ctx, n, q) // a silent node is a problem of another kind
		return newUseReport(q.Volumes, reply)
	})
	var used []fsm.Volume
	var failure error
	for _, r := range reports {
		used, failure = append(used, r.used...), cmp.Or(failure, r.failure)
	}
	if len(used) == 0 {
		return nil
	}
	_, err := l.server.Propose(ctx, service.Proposal{Command: fsm.Command{RecordVolumeUse: &fsm.RecordVolumeUse{Volumes: used}}})
	return cmp.Or(err, failure)
}

// useReport is the result of asking one node to record a use.
type useReport struct {
	used    []fsm.Volume
	failure error
}

func newUseReport(volumes []fsm.Volume, reply surveyReply) (r useReport) {
	for _, v := range volumes {
		i := slices.IndexFunc(reply.Copies, func(c localCopy) bool { return c.Key == v.Key && c.Copy.ID == v.Copy })
		if i < 0 {
			continue
		}
		held := reply.Copies[i].Copy
		at := unixNano(held.LastUsed)
		r.used = append(r.used, fsm.Volume{Key: v.Key, Node: v.Node, Copy: v.Copy, Used: at})
		if held.State == sup.CopyActive && at == v.Used { // every write advances it; for an earlier time, see staleness
			r.failure = fmt.Errorf("%s cannot write beside its copy of %s; check the disk of exec.volumes there", v.Node, v.Key)
		}
	}
	return r
}

// recordUses calls recordUse for the volumes of running children until ctx is done.
func (l leader) recordUses(ctx context.Context) {
	for poll.Sleep(ctx, useInterval) && ctx.Err() == nil {
		var used []fsm.Volume
		l.server.View(func(s *fsm.State) { used = volumesInUse(s) })
		health.Report(ctx, "record the use of volumes", l.recordUse(ctx, used))
	}
}

func volumesInUse(s *fsm.State) []fsm.Volume {
	searched, inUse := map[sup.Name]bool{}, map[sup.Key]bool{}
	return slices.DeleteFunc(s.Volumes(""), func(v fsm.Volume) bool {
		if top := v.Key.Supervisor; !searched[top] {
			searched[top] = true
			for _, u := range s.VolumeUsers(top) {
				for _, k := range u.Volumes {
					inUse[k] = inUse[k] || u.Placed
				}
			}
		}
		return !inUse[v.Key]
	})
}
