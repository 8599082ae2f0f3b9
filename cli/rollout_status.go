package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	api "github.com/supnode/supnode/client"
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
		when(r.Code != "", "; "+string(r.Code)) + when(r.Failed != "", " at "+string(r.Failed))
}

// describeValues formats old and new values for a table cell.
func describeValues(values []supervisor.FieldChange, reveal bool) string {
	const maxValue = 120 // -o json has the whole value
	show := func(value []byte) string {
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
		for wait(ctx, delay); ctx.Err() == nil && c.output == "table"; wait(ctx, interval) {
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
