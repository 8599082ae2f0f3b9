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
	"github.com/supnode/supnode/node/internal/volumes"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// childTimeout bounds the wait for a child to stop or to become ready.
	childTimeout = 10 * time.Minute
	// holdInterval is how often a restore checks whether a recovered cluster can place children again.
	holdInterval = 200 * time.Millisecond
)

// readable returns restic for the stored repository, and its catalog.
func (l leader) readable(ctx context.Context) (tool restic, c catalog, err error) {
	var r repository
	if l.server.View(func(s *fsm.State) { r, err = l.repository(s) }); err != nil {
		return tool, nil, err
	}
	tool = l.restic(r)
	if _, err = tool.identify(ctx); err == nil { // it gives up sooner on an unreachable repository
		c, err = readCatalog(ctx, tool)
	}
	return tool, c, err
}

func (l leader) history(ctx context.Context, name string) (list []sup.Backup, err error) {
	_, c, err := l.readable(ctx)
	for _, a := range c.of(name) {
		list = append(list, a.Backup)
	}
	return list[:min(len(list), maxHistory)], err
}

func (l leader) planRestore(ctx context.Context, q sup.RestoreRequest) (restic, *planner, error) {
	p := &planner{request: q, RestorePlan: sup.RestorePlan{Volumes: []sup.RestoredVolume{}}}
	tool, c, err := l.readable(ctx)
	if p.catalog = c; err == nil {
		p.volumes, err = l.config.Volumes.List(ctx)
	}
	if err == nil {
		l.server.View(func(s *fsm.State) { err = p.plan(s) })
	}
	if err == nil && q.Plan != "" && q.Plan != p.ID {
		err = errors.New("the backups, the volumes or the nodes have changed since the plan was made, so nothing was done; try again")
	}
	return tool, p, err
}

func (l leader) isHeld() (held bool) {
	l.server.View(func(s *fsm.State) { held = s.Held() })
	return held
}

// restore stops the children that have some volumes, replaces these, and starts the children again. After a
// failure they stay stopped, because only some of their volumes may have been replaced.
func (l leader) restore(ctx context.Context, q sup.RestoreRequest, by string) (sup.RestorePlan, error) {
	for l.isHeld() && poll.Sleep(ctx, holdInterval) {
	}
	tool, p, err := l.planRestore(ctx, q)
	if err != nil {
		return p.RestorePlan, err
	}
	if err := l.replaceVolumes(ctx, tool, p, by); err != nil {
		f := volumes.FailureOf(err)
		if len(p.Children) == 0 {
			return p.RestorePlan, &f
		}
		return p.RestorePlan, fmt.Errorf("%s. Repeat the restore, then start these children, which stay stopped: %s", &f, strings.Join(p.Children, ", "))
	}
	var failures []error
	for _, c := range p.start {
		start := fsm.Command{RestartChild: &fsm.RestartChild{Key: c.Key}}
		if c.Schedule != nil {
			start = fsm.Command{ControlSchedule: &fsm.ControlSchedule{Key: c.Key, Action: sup.ScheduleResume}}
		}
		if err := l.execute(ctx, by, p.blocked, start); err != nil {
			failures = append(failures, fmt.Errorf("the volumes were restored, but %s has not started: %s", c.Key, volumes.FailureOf(err).Cause))
		}
	}
	return p.RestorePlan, errors.Join(failures...)
}

// replaceVolumes binds the new copies only once all are complete. A damaged backup therefore replaces nothing, and
// a child that starts during the downloads, such as a finished job, finds the former data and fails the restore.
func (l leader) replaceVolumes(ctx context.Context, tool restic, p *planner, by string) error {
	for _, k := range slices.Backward(p.stop) {
		if err := l.execute(ctx, by, false, fsm.Command{StopChild: &fsm.StopChild{Key: k}}); err != nil {
			return fmt.Errorf("cannot stop %s: %s", k, volumes.FailureOf(err).Cause)
		}
	}
	var binds []func() error
	for _, v := range p.Volumes {
		name := v.Backup.Name
		bind, disowned, err := l.config.Volumes.Stage(ctx, keyOf(name), v.Node, func(w io.Writer) error {
			return tool.dump(ctx, v.Backup.Snapshot, fileOf(name), w)
		})
		if err != nil {
			return fmt.Errorf("cannot restore volume %s: %s", name, new(volumes.FailureOf(err)))
		} else if disowned {
			p.warn("node %s does not run as root, so its user now owns all the files of %s", v.Node, name)
		}
		binds = append(binds, bind)
	}
	for i, v := range p.Volumes {
		k := keyOf(v.Backup.Name)
		var rec fsm.BackupRecord
		var former string
		l.server.View(func(s *fsm.State) { rec, former = s.Backup(k), s.Volume(k).Copy })
		if former != "" && !slices.Contains(rec.Replaced, former) {
			rec.Replaced = append(slices.Clone(rec.Replaced), former)
			if err := l.record(ctx, rec); err != nil {
				return err
			}
		}
		if err := binds[i](); err != nil {
			return fmt.Errorf("cannot restore volume %s: %s", k, volumes.FailureOf(err).Cause)
		}
		l.log.Info("audit: volume restored", "by", by, "volume", k.String(), "backup", v.Backup.ID, "node", v.Node)
	}
	return nil
}
