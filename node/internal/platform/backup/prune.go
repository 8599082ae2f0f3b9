package backup

import (
	"context"
	"errors"
	"io"
	"os"
	"regexp"
	"slices"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/platform/volumes"
)

// restic uploads only the data that its index lacks. Once the storage has lost a file, every later backup would
// refer to the lost data and still succeed. The index must therefore be repaired, and the backups made again.

const (
	// maxForget bounds the snapshots in the arguments of one call of restic.
	maxForget = 500
	// maxBroken bounds fsm.BackupRecord.Broken.
	maxBroken = 1000
	// maxCheckLine is longer than any match of brokenTree.
	maxCheckLine = 100
)

// brokenTree matches the line with which restic check begins the errors of a directory. Our snapshots have only one.
var brokenTree = regexp.MustCompile(`error for tree ([0-9a-f]{8})`)

// prune checks the repository, and then forgets the expired runs and deletes their data. It notes damage in rec.
func (l leader) prune(ctx context.Context, tool restic, rec *fsm.BackupRecord) error {
	_, damage, err := tool.check(ctx)
	if err != nil {
		return err
	} else if damage != nil {
		if err := l.repair(ctx, tool, rec); err != nil {
			return err
		}
		return damage
	}
	rec.Damaged, rec.Broken = false, nil

	c, warning, err := l.readCatalog(ctx, tool)
	if err != nil {
		return err
	} else if warning != "" { // the rest of its run would look abandoned
		return errors.New(warning)
	}
	now, agreed := l.server.AgreedTime()
	if !agreed {
		l.log.Warn("old backups were not deleted", "reason", "the servers do not agree on the time")
		return nil
	}
	current := map[string]target{}
	l.server.View(func(s *fsm.State) {
		for _, t := range targetsOf(s, tool.repository) {
			current[t.name()] = t
		}
	})
	expired := c.expired(current, tool.Cluster, now)
	for ids := range slices.Chunk(expired, maxForget) {
		if err := tool.do(ctx, idleTimeout, append([]string{"forget", "--quiet"}, ids...)...); err != nil {
			return err
		}
	}
	if len(expired) == 0 && rec.FailedAt == 0 { // otherwise an earlier attempt may have left data
		return nil
	}
	return tool.do(ctx, pruneTimeout, "prune", "--quiet")
}

// repair rebuilds the index and finds the snapshots that are still broken. It deletes none, because their data
// may return. Only new damage makes all backups due, since the check fails until the operator has acted.
func (l leader) repair(ctx context.Context, tool restic, rec *fsm.BackupRecord) error {
	if !rec.Damaged { // the repair can take hours
		rec.Damaged, rec.RepairedAt = true, 0
		if err := l.record(ctx, *rec); err != nil {
			return err
		}
	}
	if err := tool.do(ctx, pruneTimeout, "rebuild-index", "--quiet"); err != nil { // restic 0.14 lacks its new name
		return err
	}
	broken, err := tool.findBroken(ctx)
	isNew := func(id string) bool { return !slices.Contains(rec.Broken, id) }
	if rec.RepairedAt == 0 || slices.ContainsFunc(broken, isNew) {
		rec.RepairedAt = time.Now().UnixNano()
	}
	if err == nil {
		rec.Broken = broken
	}
	return err
}

// findBroken returns the short IDs of the snapshots that are unreadable, or whose data the index lacks.
func (r restic) findBroken(ctx context.Context) ([]string, error) {
	trees, _, err := r.check(ctx)
	if err != nil {
		return nil, err
	}
	found, err := r.snapshots(ctx, "--no-cache")
	broken := found.unreadable
	for _, s := range slices.Backward(found.snapshots) { // the newest matter most
		if trees[shortID(s.Tree)] {
			broken = append(broken, shortID(s.ID))
		}
	}
	return broken[:min(len(broken), maxBroken)], err
}

// check runs restic check. damage is its verdict, and err says why it has reached none. It takes no lock, which
// would block all backups if the leader died.
func (r restic) check(ctx context.Context) (brokenTrees map[string]bool, damage *volumes.Failure, err error) {
	found := treeErrors{trees: map[string]bool{}}
	c := call{args: []string{"check", "--no-lock", "--quiet"}, idle: pruneTimeout, output: io.Discard, errors: &found}
	if bytesRead(os.Getpid()) > 0 { // this system shows the progress of reads
		c.idle, c.downloads = idleTimeout, true
	}
	_, err = r.run(ctx, c)
	if printed(err, "repository contains errors") || printed(err, "LoadIndex returned errors") {
		return found.trees, &volumes.Failure{Cause: "the repository is damaged", Output: volumes.FailureOf(err).Output}, nil
	}
	return nil, nil, err
}

// treeErrors collects the matches of brokenTree from output that can have a line for each lost blob.
type treeErrors struct {
	trees map[string]bool
	tail  []byte
}

func (t *treeErrors) Write(p []byte) (int, error) {
	t.tail = append(t.tail, p...)
	for _, m := range brokenTree.FindAllSubmatch(t.tail, -1) {
		t.trees[string(m[1])] = true
	}
	t.tail = t.tail[max(0, len(t.tail)-maxCheckLine):]
	return len(p), nil
}
