package rollout

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/supervisor"
)

// CI systems keep what a deploy prints, so these functions show only output that a node has masked, never a log.

// maxOutputs bounds the children of one supervisor whose output is printed.
const maxOutputs = 3

// printExits prints the last output of a group's failed children, once for each replica set.
func printExits(ctx context.Context, sess *session.Session, g *group) {
	if sess.JSON() {
		return
	}
	printed := map[supervisor.ChildID]bool{}
	for _, ch := range g.failed {
		exit, set := failedExit(ch), cmp.Or(ch.ReplicaOf, ch.ID)
		if exit == nil || ch.Behavior != supervisor.ExecBehavior || printed[set] || len(printed) == maxOutputs {
			continue
		}
		printed[set] = true
		k := supervisor.Key{Supervisor: g.sup, Child: ch.ID}
		age := max(0, clusterTime(g.info).Sub(exit.At)) + time.Since(g.lastLook) + lookTimeout
		printOutput(sess, k, cmp.Or(readOutput(ctx, sess, k, ch.Node, age), exit.Output))
	}
}

// printFailedStart prints the last output of the child that has failed a request, unless err has all of it.
func printFailedStart(ctx context.Context, sess *session.Session, err error, sent time.Time) {
	p, ok := errors.AsType[*httpclient.Problem](err)
	if !ok || supervisor.Code(p.Code) != supervisor.CodeInitFailed || sess.JSON() {
		return
	}
	var failed struct {
		Supervisor supervisor.Name
		Child      supervisor.ChildID
		Node       supervisor.NodeName
	}
	if json.Unmarshal(p.Body, &failed) != nil || failed.Supervisor == "" || failed.Node == "" {
		return
	}
	k := supervisor.Key{Supervisor: failed.Supervisor, Child: failed.Child}
	if output := readOutput(ctx, sess, k, failed.Node, time.Since(sent)); !strings.Contains(p.Detail, output) {
		printOutput(sess, k, output)
	}
}

// readOutput returns the end of a run that has failed within maxAge, or "".
func readOutput(ctx context.Context, sess *session.Session, k supervisor.Key, node supervisor.NodeName, maxAge time.Duration) string {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	query := url.Values{"max_age": {strconv.Itoa(int(maxAge.Seconds()) + 1)}}
	if node != "" {
		query.Set("node", string(node))
	}
	var run struct{ Output string }
	// If the node is down, the exit's own output has to do.
	_ = sess.Get(ctx, &run, query, "v1", "supervisors", string(k.Supervisor), "children", string(k.Child), "failed-output")
	return run.Output
}

func printOutput(sess *session.Session, k supervisor.Key, output string) {
	if output == "" {
		return
	}
	sess.Notef("last output of %s:\n", k)
	for line := range strings.SplitSeq(output, "\n") {
		sess.Notef("  | %s\n", eventline.Printable(line))
	}
}
