package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/supervisor"
)

// DefaultWatch is the default of --watch. A misconfigured command often exits just after it starts, so
// commands that start children watch them briefly.
const DefaultWatch = time.Second

// maxComeback is how long a watched child may take to run again. It exceeds the longest default backoff.
const maxComeback = time.Minute

// AddWatchFlag adds the --watch flag, whose value is for Watch and Judge.
func AddWatchFlag(cmd *cobra.Command, d *time.Duration) {
	cmd.Flags().DurationVar(d, "watch", DefaultWatch, "fail if a child exits within this time (0 disables the check)")
}

// Watch returns an error if one of the listed children (any child, if only is empty) does not stay up for d.
func Watch(ctx context.Context, sess *session.Session, sup string, only []supervisor.ChildID, d time.Duration) error {
	if d <= 0 {
		return nil
	}
	w := newWindow(sess, d)
	w.add(&group{sup: supervisor.Name(sup), selects: func(id supervisor.ChildID) bool {
		return len(only) == 0 || slices.Contains(only, id)
	}})
	return w.watch(ctx)
}

// A window is the time for which a command watches its children, in all supervisors together.
type window struct {
	sess       *session.Session
	length     time.Duration
	began      time.Time
	groups     []*group
	unreadable bool // a read has used up readPatience, so no other is tried
}

func newWindow(sess *session.Session, length time.Duration) *window {
	return &window{sess: sess, length: length, began: time.Now()}
}

// add watches a group, unless its supervisor is watched already.
func (w *window) add(g *group) {
	if !slices.ContainsFunc(w.groups, func(other *group) bool { return other.sup == g.sup }) {
		g.trials, g.replaced = map[supervisor.ChildID]*trial{}, map[supervisor.ChildID]bool{}
		w.groups = append(w.groups, g)
	}
}

// addSet watches some children of a deploy.
func (w *window) addSet(d *Deploy, set childSet) {
	for _, sup := range slices.Sorted(maps.Keys(set)) {
		w.add(&group{sup: sup, deploy: d, selects: func(id supervisor.ChildID) bool { return set[sup][id] }})
	}
}

// covers reports whether a child is watched.
func (w *window) covers(ch supervisor.ChildInfo) bool {
	return slices.ContainsFunc(w.groups, func(g *group) bool { return g.sup == ch.Supervisor && g.selects(ch.ID) })
}

// watch polls the groups until the window has ended and each child has a verdict.
func (w *window) watch(ctx context.Context) error {
	for {
		for i := 0; i < len(w.groups); i++ { // a poll can add groups
			if w.isWatched(w.groups[i]) && !w.unreadable {
				w.poll(ctx, w.groups[i])
			}
		}
		if w.unreadable || !slices.ContainsFunc(w.groups, w.needsPoll) {
			return w.report(ctx)
		}
		poll.Sleep(ctx, session.PollInterval)
	}
}

// isWatched reports whether a group or one below it needs a poll. A group that has passed is not opened again for
// the sake of any other, because workers that exit by design could keep each other undecided.
func (w *window) isWatched(g *group) bool {
	return !g.ended && (g.lastLook.IsZero() || slices.ContainsFunc(w.within(g.sup), w.needsPoll))
}

// within returns the groups of a supervisor and of its sub-supervisors.
func (w *window) within(sup supervisor.Name) []*group {
	return slices.DeleteFunc(slices.Clone(w.groups), func(g *group) bool {
		return !strings.HasPrefix(string(g.sup)+"/", string(sup)+"/")
	})
}

// dropReplacedSubtrees ends the trials inside the sub-supervisors of g that a later request has changed.
func (w *window) dropReplacedSubtrees(g *group) {
	for id := range g.replaced {
		for _, inner := range w.within(g.sup.Sub(id)) {
			if inner.isSubtree {
				inner.ended, inner.undecided = true, nil
			}
		}
	}
}

func (w *window) needsPoll(g *group) bool {
	isOpen := g.lastLook.Sub(w.began) < w.length && !w.hasFailed()
	return !g.ended && (isOpen || len(g.undecided) > 0)
}

// poll takes one look at a group.
func (w *window) poll(ctx context.Context, g *group) {
	s, children, err := readChildren(ctx, w.sess, g.sup)
	if err != nil {
		w.giveUpReading(g.sup, err)
		g.ended = true
		return
	}
	for _, sub := range g.observe(s, children, time.Now(), w.length) {
		w.add(&group{sup: sub, isSubtree: true, selects: func(supervisor.ChildID) bool { return true }})
	}
	w.dropReplacedSubtrees(g)
	switch waited := time.Since(w.began); {
	case g.ended || len(g.undecided) == 0:
	case waited > g.deadline():
		g.expire()
	case waited > quietTime && !g.announced && !w.sess.JSON():
		id := g.undecided[0].ID
		w.sess.Notef("waiting: %s has yet to run for %s\n", g.sup.Sub(id), g.trials[id].required)
		g.announced = true
	}
}

// hasFailed reports whether a child is known not to have stayed up.
func (w *window) hasFailed() bool {
	return slices.ContainsFunc(w.groups, func(g *group) bool { return g.failure() != nil })
}

// report prints the forgiven crashes and the output of failed children, and returns the outcome.
func (w *window) report(ctx context.Context) error {
	var all []error
	for _, g := range w.groups {
		for _, id := range g.forgiven() {
			w.sess.Notef("warning: %s has crashed with this spec: %s; see supnode logs %[1]s\n",
				g.sup.Sub(id), exitCause(g.trials[id].crash))
		}
		printExits(ctx, w.sess, g)
		all = append(all, cmp.Or(g.failure(), g.unfinished()))
	}
	if w.unreadable && ctx.Err() == nil { // the new version may be what has taken the node down
		all = append(all, errors.New("the children have started, but it is not known whether they stay up; see supnode status"))
	}
	err := errors.Join(all...)
	if err != nil && !w.hasFailed() {
		return session.WithStatus(err, session.ExitPending)
	}
	return err
}

// failures returns the unexpected exits of children of sup, or nil.
func failures(sup supervisor.Name, children []supervisor.ChildInfo) error {
	var all []error
	for _, ch := range children {
		if exit := failedExit(ch); exit != nil {
			all = append(all, fmt.Errorf("%s/%s exited shortly after starting: %s; see supnode logs %[1]s %[2]s",
				sup, ch.ID, exitCause(exit)))
		}
	}
	return errors.Join(all...)
}

// failedExit returns the last exit of a child if it was unexpected and happened with the current spec, or else nil.
func failedExit(ch supervisor.ChildInfo) *supervisor.Exit {
	exit := ch.LastExit
	if exit == nil || ch.Schedule != nil || exit.BeforeChange {
		return nil
	}
	quit := exit.Reason == supervisor.ExitNormal && ch.Restart == supervisor.Permanent
	gaveUp := ch.Type == supervisor.TypeSupervisor && exit.Detail == supervisor.ReasonMaxRestartsExceeded
	if exit.Reason != supervisor.ExitError && !quit && !gaveUp {
		return nil
	}
	return exit
}

func exitCause(exit *supervisor.Exit) string {
	return cmp.Or(eventline.Printable(exit.Detail), "exit status 0; a permanent command must stay in the foreground")
}
