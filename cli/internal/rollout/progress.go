package rollout

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/cli/internal/lookup"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/internal/api/phrase"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/supervisor"
)

func withSlowStarts(line string, s supervisor.Info) string {
	return strings.Join(append([]string{line}, describe.SlowStarts(s)...), "\n")
}

// NotReady says what a supervisor still waits for. It returns "" once the supervisor is ready,
// and an error if waiting will not help.
func NotReady(s supervisor.Info) (string, error) {
	switch r := s.Rollout; {
	case s.Status == supervisor.StatusStopped || s.Status == supervisor.StatusStopping:
		return "", fmt.Errorf("%s is %s", s.Name, describe.Status(s))
	case s.Health == nil:
		return "", fmt.Errorf("cannot wait for %s: the leader runs an older version that does not report readiness", s.Name)
	case r != nil && r.Status != supervisor.RolloutSucceeded, s.MixedVersions:
		return Unfinished(s)
	case s.Health.Status == supervisor.HealthStopped:
		return "", fmt.Errorf("all children of %s are stopped", s.Name)
	case s.Status != supervisor.StatusRunning || s.Health.Ready < s.Health.Desired:
		return withSlowStarts(fmt.Sprintf("%s: %d of %d ready", s.Name, s.Health.Ready, s.Health.Desired), s), nil
	}
	return "", nil
}

// Unfinished is like NotReady, but considers only the rollout and not the children.
func Unfinished(s supervisor.Info) (string, error) {
	switch r := s.Rollout; {
	case s.Status == supervisor.StatusStopped:
	case r != nil && r.Status == supervisor.RolloutRunning:
		return withSlowStarts(fmt.Sprintf("%s: %s", s.Name, describe.Rollout(r)), s), nil
	case r != nil && r.Status != supervisor.RolloutSucceeded:
		return "", fmt.Errorf("%s: %s", s.Name, describe.Rollout(r))
	case s.MixedVersions:
		return "", fmt.Errorf("%s has mixed versions: %s", s.Name, describe.MixedRemedy)
	}
	return "", nil
}

// MembersNotReady is like NotReady for the members of a replica set. It counts them by the
// rules of supervisor.Health.
func MembersNotReady(k supervisor.Key, members []supervisor.ChildInfo) (string, error) {
	var ready, unready, stopped int
	for _, ch := range members {
		failed := ch.LastExit != nil && ch.LastExit.Reason == supervisor.ExitError && !ch.LastExit.BeforeChange
		switch {
		case ch.Status == supervisor.StatusStopped:
			stopped++
		case ch.Schedule != nil, ch.Status == supervisor.StatusPassive, ch.Status == supervisor.StatusExited && !failed:
		case ch.PerNode && (ch.Status == supervisor.StatusPending || ch.Status == supervisor.StatusDisconnected): // its node is down
		case ch.Status == supervisor.StatusRunning && ch.Unready == "":
			ready++
		default:
			unready++
		}
	}
	if stopped > 0 && ready+unready == 0 {
		return "", fmt.Errorf("%s is stopped", k)
	}
	return describe.When(unready > 0, fmt.Sprintf("%s: %d of %d ready", k, ready, ready+unready)), nil
}

// routeWait is how long apply and run wait for a route to work, which may need a new certificate.
const routeWait = 10 * time.Second

// PrintURLs prints where a manifest that was just applied is served, and what prevents that.
func PrintURLs(ctx context.Context, sess *session.Session, top string, manifest []byte) {
	if sess.JSON() || !hasRoute(manifest) {
		return
	}
	var routes []supervisor.RouteInfo
	pending := func(r supervisor.RouteInfo) bool { return slices.Contains(r.Problems, phrase.NoCertificateYet) }
	wait, cancel := context.WithTimeout(ctx, routeWait)
	defer cancel()
	for done := false; !done && poll.Sleep(wait, 100*time.Millisecond); { // the node's table follows the apply
		all, ok := lookup.Routes(ctx, sess, supervisor.Name(top))
		if !ok {
			break
		}
		routes = slices.DeleteFunc(all, func(r supervisor.RouteInfo) bool {
			return !strings.HasPrefix(string(r.Supervisor)+"/", top+"/")
		})
		done = len(routes) > 0 && !slices.ContainsFunc(routes, pending)
	}
	for _, r := range routes {
		fmt.Fprintf(sess.Out, "%s/%s: %s\n", r.Supervisor, r.Child, r.URL)
		for _, problem := range r.Problems {
			fmt.Fprintf(sess.Err, "warning: %s: %s\n", r.URL, eventline.Printable(problem))
		}
	}
}

func hasRoute(manifest []byte) bool {
	var spec supervisor.Spec
	if json.Unmarshal(manifest, &spec) == nil {
		for _, c := range spec.Workers("", supervisor.ListedWorkers) {
			if c.Route != nil {
				return true
			}
		}
	}
	return false
}
