package cli

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"

	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/supervisor"
)

func joinIDs(ids []supervisor.ChildID) string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = string(id)
	}
	return strings.Join(names, ", ")
}

func updatePolicy(u *supervisor.Update) string {
	switch {
	case u == nil:
		return ""
	case u.MaxParallel == nil:
		return fmt.Sprintf("available after %s", u.MinHealthyTime)
	}
	return fmt.Sprintf("%d at a time, available after %s", *u.MaxParallel, u.MinHealthyTime)
}

func describeRollout(r *supervisor.RolloutInfo) string {
	if r == nil {
		return ""
	}
	return fmt.Sprintf("%s %s: %d of %d done", r.Kind, r.Status, r.Done, r.Total) +
		when(r.Skipped > 0, fmt.Sprintf(", %d skipped", r.Skipped)) +
		when(len(r.Current) > 0, "; now "+joinIDs(r.Current)) +
		when(r.Waiting != "", "; waiting: "+r.Waiting) +
		when(r.Code != "", "; "+string(r.Code)) + when(r.Failed != "", " at "+string(r.Failed))
}

// rolloutTrouble names what a rollout has left unfinished, or returns "".
func rolloutTrouble(s supervisor.Info) string {
	var notes []string
	switch r := s.Rollout; {
	case r == nil || s.Status == supervisor.StatusStopped:
	case r.Status == supervisor.RolloutRunning:
		return when(r.Waiting != "", fmt.Sprintf("%s waiting: %s", r.Kind, r.Waiting))
	case r.Status == supervisor.RolloutFailed, r.Status == supervisor.RolloutCancelled && r.Kind == supervisor.RolloutApply:
		notes = append(notes, fmt.Sprintf("%s %s", r.Kind, r.Status))
	}
	if s.MixedVersions {
		notes = append(notes, "mixed versions")
	}
	return strings.Join(notes, ", ")
}

// describeCondition formats the health of a supervisor and any trouble with its rollout.
func describeCondition(s supervisor.Info) string {
	trouble := rolloutTrouble(s)
	return describeHealth(s.Health) + when(trouble != "", "; "+trouble)
}

// mixedRemedy explains Info.MixedVersions.
const mixedRemedy = "an apply has changed only some children; apply a manifest or roll back"

// warnIfMixed warns that an export does not describe every replica.
func (c *command) warnIfMixed(ctx context.Context, sup string) {
	if s, err := fetch(ctx, c, with((*api.Client).Supervisor, supervisor.Name(sup))); err == nil && s.MixedVersions {
		fmt.Fprintf(c.Err, "warning: an apply has changed only some children of %s; a set whose replicas differ is shown with its earlier spec\n", sup)
	}
}

// longDigest matches a digest and captures the part that Digest.Short keeps.
var longDigest = regexp.MustCompile(`(sha256:[0-9a-f]{12})[0-9a-f]{52}\b`)

// describeValues formats old and new values for a table cell.
func describeValues(values []supervisor.FieldChange, reveal bool) string {
	const maxValue = 120 // -o json has the whole value
	show := func(value []byte) string {
		value = longDigest.ReplaceAll(value, []byte("$1"))
		text := fmt.Sprintf("%.*s", maxValue, value)
		return cmp.Or(text, "(unset)") + when(len(text) < len(value), "…")
	}
	parts := make([]string, len(values))
	for i, v := range values {
		parts[i] = v.Field
		if reveal { // only on request, since deploy logs are often public
			parts[i] += fmt.Sprintf(": %s -> %s", show(v.From), show(v.To))
		}
	}
	return strings.Join(parts, ", ")
}

// showProgress prints the progress of a supervisor's rollout to stderr until stop is called. Quick
// operations print nothing.
func (c *command) showProgress(ctx context.Context, sup string) (stop func()) {
	const delay, interval = 2 * time.Second, 500 * time.Millisecond
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		shown := ""
		for poll.Sleep(ctx, delay); ctx.Err() == nil && !c.isJSON(); poll.Sleep(ctx, interval) {
			s, err := fetch(ctx, c, with((*api.Client).Supervisor, supervisor.Name(sup)))
			if err != nil {
				continue
			}
			if line, _ := notReady(s); line != "" && line != shown {
				fmt.Fprintln(c.Err, line)
				shown = line
			}
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}
