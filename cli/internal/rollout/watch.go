package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/eventline"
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
// A failed status request does not count as a failure.
func Watch(ctx context.Context, sess *session.Session, sup string, only []supervisor.ChildID, d time.Duration) error {
	if d <= 0 {
		return nil
	}
	return newWindow(sess, d).watch(ctx, supervisor.Name(sup), func(id supervisor.ChildID) bool {
		return len(only) == 0 || slices.Contains(only, id)
	})
}

// A window is the time for which a command watches its children, in all supervisors together.
type window struct {
	sess   *session.Session
	length time.Duration
	end    time.Time
	deploy *Deploy // whose children are watched, or nil
}

func newWindow(sess *session.Session, length time.Duration) window {
	return window{sess: sess, length: length, end: time.Now().Add(length)}
}

// unfinishedError says that a watched child has neither failed nor started.
type unfinishedError struct{ error }

// watchAll returns an error for each supervisor with a child in set that does not stay up.
func (w window) watchAll(ctx context.Context, set childSet) (errs []error) {
	for _, sup := range slices.Sorted(maps.Keys(set)) {
		if err := w.watch(ctx, sup, func(id supervisor.ChildID) bool { return set[sup][id] }); err != nil {
			errs = append(errs, err)
		}
	}
	return errs
}

// watch polls the selected children of a supervisor until the window has ended and each has a verdict.
func (w window) watch(ctx context.Context, sup supervisor.Name, selected func(supervisor.ChildID) bool) error {
	trials, began, announced := map[supervisor.ChildID]*trial{}, time.Now(), false
	var undecided []supervisor.ChildInfo
	replaced := map[supervisor.ChildID]bool{} // by a later request
	for ; ; poll.Sleep(ctx, session.PollInterval) {
		s, err := look(ctx, w.sess, sup)
		if err != nil {
			return failures(sup, undecided)
		}
		children, stopped, err := w.read(ctx, sup, s)
		if err != nil || stopped != nil {
			return cmp.Or(stopped, failures(sup, undecided))
		}
		var failed []supervisor.ChildInfo
		now := time.Now()
		undecided = nil
		for _, ch := range children {
			if w.deploy != nil && w.deploy.isReplacedLater(s, ch) {
				replaced[ch.ID] = true
			}
			if !selected(ch.ID) || replaced[ch.ID] || ch.Schedule != nil {
				continue
			}
			if trials[ch.ID] == nil {
				trials[ch.ID] = newTrial(ch)
			}
			switch trials[ch.ID].observe(ch, now, w.length) {
			case verdictFailed:
				failed = append(failed, ch)
			case verdictOpen:
				undecided = append(undecided, ch)
			}
		}
		switch waited := now.Sub(began); {
		case len(failed) > 0:
			return failures(sup, failed)
		case len(undecided) == 0 && !now.Before(w.end):
			return nil
		case len(undecided) > 0 && waited > maxComeback+2*w.length:
			late := fmt.Errorf("%s is still starting; to learn the outcome, run `supnode wait %s`", sup.Sub(undecided[0].ID), sup)
			return cmp.Or[error](failures(sup, undecided), unfinishedError{late})
		case len(undecided) > 0 && waited > quietTime && !announced && !w.sess.JSON():
			fmt.Fprintf(w.sess.Err, "waiting: %s has yet to run for %s\n", sup.Sub(undecided[0].ID), w.length)
			announced = true
		}
	}
}

// read returns the children of a supervisor, or else the error stopped if their exits have stopped it.
func (w window) read(ctx context.Context, sup supervisor.Name, s supervisor.Info) (children []supervisor.ChildInfo, stopped, err error) {
	if s.Status != supervisor.StatusStopped || s.Reason != supervisor.ReasonMaxRestartsExceeded {
		children, err = firstChildren(ctx, w.sess, sup, url.Values{})
		return children, nil, err
	}
	ended, _ := firstChildren(ctx, w.sess, sup, url.Values{"status": {string(supervisor.StatusEnded)}}) // only for the causes
	return nil, errors.Join(failures(sup, ended), fmt.Errorf("%s stopped: its children exited more than %d times within %s; see supnode events, or set "+
		"restart_intensity.exceeded to wait to keep retrying", sup, s.Intensity.MaxRestarts, s.Intensity.Within)), nil
}

// firstChildren reads one page of children, which keeps each poll cheap.
func firstChildren(ctx context.Context, sess *session.Session, sup supervisor.Name, query url.Values) ([]supervisor.ChildInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	var page struct{ Children []supervisor.ChildInfo }
	err := sess.Get(ctx, &page, query, "v1", "supervisors", string(sup), "children")
	return page.Children, err
}

// failures returns the unexpected exits of children of sup, or nil.
func failures(sup supervisor.Name, children []supervisor.ChildInfo) error {
	var all []error
	for _, ch := range children {
		if exit := failedExit(ch); exit != nil {
			all = append(all, fmt.Errorf("%s/%s exited shortly after starting: %s; see supnode logs %[1]s %[2]s", sup, ch.ID, exitCause(exit)))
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
	if exit.Reason != supervisor.ExitError && !quit {
		return nil
	}
	return exit
}

func exitCause(exit *supervisor.Exit) string {
	return cmp.Or(eventline.Printable(exit.Detail), "exit status 0; a permanent command must stay in the foreground")
}
