package backup

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/platform/volumes"
)

// maxNamed bounds the snapshots that a message names, and those that a listing omits one by one.
const maxNamed = 16

// loadFailed matches the error of a restic that exits at an unreadable snapshot.
var loadFailed = regexp.MustCompile(`failed to load snapshot ([0-9a-f]{8})`)

// A listing is what restic can read of a repository's snapshots.
type listing struct {
	snapshots  []snapshot
	unreadable []string // short IDs
}

func shortID(id string) string { return fmt.Sprintf("%.8s", id) }

// nameSnapshots lists short IDs for a message.
func nameSnapshots(ids []string) string {
	if len(ids) > maxNamed {
		return fmt.Sprintf("%s and %d more", strings.Join(ids[:maxNamed], " "), len(ids)-maxNamed)
	}
	return strings.Join(ids, " ")
}

// warning explains why the listing is incomplete, or returns "".
func (l listing) warning() string {
	if len(l.unreadable) == 0 {
		return ""
	}
	return fmt.Sprintf("restic cannot read some snapshots (%s), so a backup may be missing from the list", nameSnapshots(l.unreadable))
}

// snapshots reads all snapshots. restic skips the unreadable ones and exits with status 0, so its answer is
// compared with the names of the files.
func (r restic) snapshots(ctx context.Context, flags ...string) (l listing, err error) {
	ids, err := r.list(ctx, "snapshots") // it gives up sooner on an unreachable repository
	if err != nil {
		return l, err
	}
	if l.snapshots, err = r.readSnapshots(ctx, slices.Clone(ids), flags); err != nil {
		return l, err
	}
	missing := map[string]bool{}
	for _, id := range ids {
		missing[id] = true
	}
	for _, s := range l.snapshots {
		delete(missing, s.ID)
	}
	if len(missing) > 0 { // a prune may have deleted them meanwhile
		ids, err = r.list(ctx, "snapshots")
	}
	for _, id := range ids {
		if missing[id] {
			l.unreadable = append(l.unreadable, shortID(id))
		}
	}
	slices.Sort(l.unreadable)
	return l, err
}

// readSnapshots runs restic snapshots. If a version after 0.19 fails at one of them, it asks for the other ids.
func (r restic) readSnapshots(ctx context.Context, ids, flags []string) (all []snapshot, err error) {
	args := append([]string{"snapshots"}, flags...)
	err = r.query(ctx, silenceTimeout, &all, args...)
	for i := 0; err != nil && i < maxNamed; i++ {
		m := loadFailed.FindStringSubmatch(volumes.FailureOf(err).Output)
		if m == nil {
			break
		}
		ids = slices.DeleteFunc(ids, func(id string) bool { return shortID(id) == m[1] })
		err = r.query(ctx, silenceTimeout, &all, slices.Concat(args, ids)...)
	}
	return all, err
}

// readCatalog returns the runs in the order in which this cluster prefers them, and the warning of their listing.
func (l leader) readCatalog(ctx context.Context, tool restic) (c catalog, warning string, err error) {
	found, err := tool.snapshots(ctx)
	if err != nil {
		return nil, "", err
	}
	warning = found.warning()
	l.noteListing(warning)
	c = newCatalog(found.snapshots)
	var broken []string
	l.server.View(func(s *fsm.State) {
		c, broken = c.seenBy(s.Cluster(), s.Ancestors()), s.Backup(fsm.PruneBackup).Broken
	})
	for _, r := range c {
		for i, a := range r.archives {
			r.archives[i].Damaged = slices.Contains(broken, shortID(a.Snapshot))
		}
	}
	return c, warning, nil
}

// noteListing keeps the warning of a listing for the status. A new one makes the check of the repository due.
func (s *Service) noteListing(warning string) {
	previous := s.incomplete.Swap(&warning)
	if warning != "" && (previous == nil || *previous != warning) {
		s.suspect.Store(true)
	}
}
