package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/platform/volumes"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// childTimeout bounds the wait for a child to stop or to become ready.
	childTimeout = 10 * time.Minute
	// holdInterval is how often a restore checks whether a recovered cluster can place children again.
	holdInterval = 200 * time.Millisecond
)

// The steps of sup.RestoreProgress.
const stepDownloading, stepStopping, stepStarting = "downloading", "stopping", "starting"

// readable returns restic for the stored repository.
func (l leader) readable() (tool restic, err error) {
	var r repository
	l.server.View(func(s *fsm.State) { r, err = l.repository(s) })
	return l.restic(r), err
}

func (l leader) history(ctx context.Context, name string) (list []sup.Backup, err error) {
	tool, err := l.readable()
	if err != nil {
		return nil, err
	}
	c, _, err := l.readCatalog(ctx, tool) // the status has the warning
	for _, a := range c.of(name) {
		list = append(list, a.Backup)
	}
	return list[:min(len(list), maxHistory)], err
}

func (l leader) planRestore(ctx context.Context, q sup.RestoreRequest) (restic, *planner, error) {
	p := &planner{request: q, RestorePlan: sup.RestorePlan{Volumes: []sup.RestoredVolume{}}}
	tool, err := l.readable()
	if err == nil {
		p.catalog, p.incomplete, err = l.readCatalog(ctx, tool)
	}
	if err == nil {
		p.volumes, err = l.config.Volumes.List(ctx)
	}
	if err == nil {
		l.server.View(func(s *fsm.State) { err = p.plan(s) })
	}
	if err == nil && q.Plan != "" && q.Plan != p.ID {
		err = errors.New("the backups, the volumes or the nodes have changed since the plan was made, so nothing was done; try again")
	}
	if err == nil {
		err = l.config.Volumes.CheckRoom(ctx, p.downloads)
	}
	return tool, p, err
}

func (l leader) isHeld() (held bool) {
	l.server.View(func(s *fsm.State) { held = s.Held() })
	return held
}

// restore downloads backups while the children run, and only then restarts them on the new copies.
func (l leader) restore(ctx context.Context, q sup.RestoreRequest, by string) (sup.RestorePlan, error) {
	for l.isHeld() && poll.Sleep(ctx, holdInterval) {
	}
	tool, p, err := l.planRestore(ctx, q)
	if err != nil || len(p.Volumes) == 0 {
		return p.RestorePlan, err
	}
	r := &restoration{leader: l, plan: p, tool: tool, by: by}
	defer r.close()
	if !slices.ContainsFunc(p.downloads, func(d volumes.Download) bool { return d.AsImport }) {
		err = r.download(ctx)
	}
	if err == nil {
		err = r.switchChildren(ctx)
	}
	if err != nil { // its client may be gone
		l.log.Warn("restore failed", "by", by, "error", err)
	}
	return p.RestorePlan, err
}

// A restoration carries out a plan.
type restoration struct {
	leader
	plan   *planner
	tool   restic
	by     string
	staged []*volumes.Staged
	bytes  int64 // downloaded so far
}

func (r *restoration) close() {
	for _, c := range r.staged {
		c.Close()
	}
	r.progress.Store(nil)
}

func (r *restoration) report(step string) {
	progress := sup.RestoreProgress{Step: step, Bytes: r.bytes}
	for _, d := range r.plan.downloads {
		progress.Total += d.Size
	}
	r.progress.Store(&progress)
}

// download stages the backups that are not staged yet.
func (r *restoration) download(ctx context.Context) error {
	count := func(bytes int) {
		r.bytes += int64(bytes)
		r.report(stepDownloading)
	}
	for i := len(r.staged); i < len(r.plan.Volumes); i++ {
		b, d := r.plan.Volumes[i].Backup, r.plan.downloads[i]
		r.report(stepDownloading)
		c, err := r.config.Volumes.Stage(ctx, d, func(w io.Writer) error {
			return r.tool.dump(ctx, b.Snapshot, fileOf(b.Name), observedWriter{w, count})
		})
		if err != nil {
			return r.downloadFailed(b, err)
		}
		r.staged = append(r.staged, c)
		if c.Disowned {
			r.plan.warn("node %s does not run as root, so its user now owns all the files of %s", d.Node, b.Name)
		}
		if c.Mismatch != "" {
			r.plan.mismatches[d.Key] = c.Mismatch
		}
	}
	return nil
}

// downloadFailed explains a failed download. If restic has failed, it also asks for a check of the repository.
func (s *Service) downloadFailed(b sup.Backup, err error) error {
	summary := fmt.Sprintf("cannot download backup %s of %s, so no volume was replaced", b.ID, b.Name)
	if _, isRestic := errors.AsType[*volumes.Failure](err); isRestic {
		s.suspect.Store(true)
		summary += fmt.Sprintf(". If the repository has lost data, choose another backup from `supnode backups history %s` "+
			"with --at ID; otherwise try again. Cause", b.Name)
	}
	return fmt.Errorf("%s: %s", summary, new(volumes.FailureOf(err)))
}

// switchChildren stops the children, binds the new copies, and starts the children whether or not that worked.
func (r *restoration) switchChildren(ctx context.Context) (err error) {
	r.switching.Lock()
	defer r.switching.Unlock()
	r.server.View(func(s *fsm.State) { err = r.plan.planChildren(s) }) // they may have changed during the download
	if err == nil {
		err = r.recordStopped(ctx, r.plan.start, nil)
	}
	if err != nil {
		return err
	}
	err = r.replaceVolumes(ctx)
	if errors.Is(err, volumes.ErrPartlyBound) {
		return fmt.Errorf("%s. Repeat the restore, then start these children, which stay stopped: %s", err, strings.Join(r.plan.Children, ", "))
	}
	r.report(stepStarting)
	notStarted := r.startChildren(ctx, r.plan.start, r.by, err == nil && !r.plan.blocked)
	if err != nil {
		return errors.Join(new(volumes.FailureOf(err)), notStarted)
	} else if notStarted != nil {
		return fmt.Errorf("the volumes were restored, but %w; `supnode volumes bind` returns to the former copies", notStarted)
	}
	return nil
}

func (r *restoration) replaceVolumes(ctx context.Context) error {
	r.report(stepStopping)
	for _, k := range slices.Backward(r.plan.stop) {
		if err := r.execute(ctx, r.by, false, fsm.Command{StopChild: &fsm.StopChild{Key: k}}); err != nil {
			return fmt.Errorf("cannot stop %s, so no volume was replaced: %s", k, volumes.FailureOf(err).Cause)
		}
	}
	if err := r.download(ctx); err != nil { // see AsImport
		return err
	}
	for _, d := range r.plan.downloads {
		var rec fsm.BackupRecord
		var former string
		r.server.View(func(s *fsm.State) { rec, former = s.Backup(d.Key), s.Volume(d.Key).Copy })
		if former != "" && !slices.Contains(rec.Replaced, former) {
			rec.Replaced = append(slices.Clone(rec.Replaced), former)
			if err := r.record(ctx, rec); err != nil {
				return err
			}
		}
	}
	err := r.config.Volumes.BindStaged(ctx, r.staged)
	for i, v := range r.plan.Volumes {
		if r.staged[i].Bound {
			r.log.Info("audit: volume restored", "by", r.by, "volume", v.Backup.Name, "backup", v.Backup.ID, "node", v.Node)
		}
	}
	return err
}
