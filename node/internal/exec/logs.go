package exec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/exec/childlog"
	"github.com/supnode/supnode/node/internal/guardian"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/request"
	sup "github.com/supnode/supnode/supervisor"
)

// methodLogs reads part of a log on the node that stores it: guardian.LogRead → guardian.LogPage.
const methodLogs = "logs"

// Logs returns a reader for the log of a command.
func (s *Service) Logs(ctx context.Context, q childlog.Query) (childlog.Reader, error) {
	key := sup.Key{Supervisor: q.Supervisor, Child: q.Child}
	if q.Run != 0 {
		return childlog.OfRun(ctx, logSource{s}, key, q, func(ctx context.Context) (sup.Run, error) { return s.findRun(ctx, key, q.Run) })
	}
	r, err := s.currentLog(ctx, key, q)
	if err != nil || !q.AllNodes || q.Node != "" || q.After != "" {
		return r, err
	}
	nodes, unreachable, err := s.findLog(ctx, key, "")
	if err != nil {
		return nil, err
	}
	return childlog.Merge(ctx, r, nodes, unreachable)
}

// findRun returns a run from the history of a scheduled child.
func (s *Service) findRun(ctx context.Context, k sup.Key, id uint64) (sup.Run, error) {
	info, err := s.cluster.Schedule(ctx, k)
	if err != nil {
		return sup.Run{}, err
	}
	why := fmt.Sprintf("run %d is not in the history; see `supnode schedules history %s`", id, k)
	for _, run := range info.Runs {
		switch {
		case run.ID != id:
		case run.Attempts > 0 && len(run.LoggedAttempts()) == 0:
			why = fmt.Sprintf(
				"run %d began before `supnode cluster upgrade`, so its output cannot be selected; read the log on node %s",
				id, run.Node)
		default:
			return run, nil
		}
	}
	return sup.Run{}, &sup.Problem{Code: sup.CodeConflict, Supervisor: k.Supervisor, Child: k.Child, Detail: why}
}

// currentLog reads the log on the node where a command runs or last ran, or on q.Node.
func (s *Service) currentLog(ctx context.Context, key sup.Key, q childlog.Query) (childlog.Reader, error) {
	rec, err := logSource{s}.Child(ctx, key, false)
	if p, ok := errors.AsType[*sup.Problem](err); ok {
		removed := p.Code == sup.CodeChildNotFound || p.Code == sup.CodeSupervisorNotFound
		if removed || p.Code == sup.CodeNoLeader && !q.Follow {
			return s.searchLogs(ctx, key, q, p)
		}
	}
	if err != nil {
		return nil, err
	}
	if rec.Behavior != sup.ExecBehavior {
		return nil, request.NotACommand(key, rec.Behavior, "has a log")
	}
	if q.Node != "" {
		if _, err := s.cluster.NodeAddr(ctx, q.Node); err != nil {
			return nil, err
		}
	}
	// Only a successful start records its node, and the record may be old if there is no leader.
	uncertain := rec.Node == "" && rec.Exit != "" || s.node.Router.LeaderName() == ""
	if !uncertain || q.Node != "" || q.After != "" {
		return childlog.New(logSource{s}, key, q, rec)
	}
	at, unreachable, _ := s.findLog(ctx, key, "") // the record is still the best guess
	if rec.Last == "" && len(at) > 0 {
		rec.Last = sup.NodeName(at[0])
	}
	r, err := childlog.New(logSource{s}, key, q, rec)
	if err != nil {
		return nil, err
	}
	return warnOfNewerOutput(r, q, cmp.Or(rec.Node, rec.Last), at, unreachable), nil
}

// warnOfNewerOutput begins r, which reads the log on one node, with a note if the command may have run on
// another since. at and unreachable are the results of findLog.
func warnOfNewerOutput(r childlog.Reader, q childlog.Query, node sup.NodeName, at, unreachable []string) childlog.Reader {
	switch {
	case q.AllNodes || !slices.Contains(at, string(node)): // a merge has its own notes
		return r
	case at[0] != string(node):
		return &notedLog{r, fmt.Sprintf("this is the log on node %s; for newer output, add --node %s", node, at[0])}
	case len(unreachable) > 0:
		return &notedLog{r, fmt.Sprintf("this is the log on node %s; newer output may be on %s, which cannot be reached",
			node, strings.Join(unreachable, ", "))}
	}
	return r
}

// notedLog is a log that begins with a note.
type notedLog struct {
	childlog.Reader
	note string
}

func (l *notedLog) Next(ctx context.Context) (childlog.Piece, error) {
	if note := l.note; note != "" {
		l.note = ""
		return childlog.Piece{Note: note}, nil
	}
	return l.Reader.Next(ctx)
}

// searchLogs reads the most recently written log of a child that no longer exists, or that no reachable
// server knows. It returns gone if no node has one.
func (s *Service) searchLogs(ctx context.Context, k sup.Key, q childlog.Query, gone *sup.Problem) (childlog.Reader, error) {
	if q.After != "" {
		return childlog.Ended(logSource{s}, k, q)
	}
	at, unreachable, err := s.findLog(ctx, k, q.Node)
	if err != nil {
		return nil, err
	}
	if len(at) == 0 {
		p := *gone
		if len(unreachable) > 0 {
			p.Detail += fmt.Sprintf("; its log may be on %s, which cannot be reached", strings.Join(unreachable, ", "))
		}
		return nil, &p
	}
	q.Node = sup.NodeName(at[0])
	r, err := childlog.Ended(logSource{s}, k, q)
	if err != nil {
		return nil, err
	}
	return warnOfNewerOutput(r, q, q.Node, at, unreachable), nil
}

// findLog returns the nodes that have a log of k, most recently written first, and the nodes that
// did not answer. If only is set, no other node is asked.
func (s *Service) findLog(ctx context.Context, k sup.Key, only sup.NodeName) (at, unreachable []string, err error) {
	nodes := []sup.NodeInfo{{Name: only}}
	if only == "" {
		nodes, err = s.logNodes(ctx)
	} else {
		_, err = s.cluster.NodeAddr(ctx, only)
	}
	if err != nil {
		return nil, nil, err
	}
	pages := peers.FanOut(nodes, func(node sup.NodeInfo) *guardian.LogPage {
		if s.isAbsent(node) {
			return nil
		}
		page, err := logSource{s}.Read(ctx, node.Name, guardian.LogRead{Key: k})
		if err != nil {
			return nil
		}
		return &page
	})
	written := map[string]int64{}
	for i, p := range pages {
		name := string(nodes[i].Name)
		if p == nil {
			unreachable = append(unreachable, name)
			continue
		}
		if p.Written > 0 {
			at, written[name] = append(at, name), p.Written
		}
	}
	slices.SortStableFunc(at, func(a, b string) int { return cmp.Compare(written[b], written[a]) })
	return at, unreachable, ctx.Err()
}

// isAbsent reports whether a call to a node would only delay the result.
func (s *Service) isAbsent(node sup.NodeInfo) bool {
	silent, _ := s.node.Router.Outage()
	return node.Status == "down" || node.Status == "left" || slices.Contains(silent, node.Name)
}

// logNodes returns the nodes that may have logs. Without a leader, the view can know more than a replica.
func (s *Service) logNodes(ctx context.Context) ([]sup.NodeInfo, error) {
	nodes, err := s.cluster.Nodes(ctx)
	if ctx.Err() != nil || s.node.Router.LeaderName() != "" {
		return nodes, err
	}
	add := func(name sup.NodeName, addr string) {
		if !slices.ContainsFunc(nodes, func(n sup.NodeInfo) bool { return n.Name == name }) {
			nodes = append(nodes, sup.NodeInfo{Name: name, Addr: addr, Status: string(fsm.MemberUp)})
		}
	}
	add(s.peers.Name, s.peers.Port.Advertise())
	for name, addr := range s.node.View.Load().Addrs {
		add(name, addr)
	}
	return nodes, nil
}

// logSource supplies package childlog with child records and log pages.
type logSource struct{ *Service }

// Child returns the record of a child.
func (s logSource) Child(ctx context.Context, k sup.Key, stale bool) (childlog.Record, error) {
	child, last, err := s.cluster.Child(ctx, k, "", stale)
	if err != nil {
		return childlog.Record{}, err
	}
	r := childlog.Record{
		Behavior: child.Behavior, Status: child.Status, Node: child.Node,
		Last: last, Inc: sup.IncarnationOf(child.Incarnation),
	}
	if e := child.LastExit; e != nil {
		r.Exit = string(e.Reason)
		if e.Detail != "" {
			r.Exit += " (" + e.Detail + ")"
		}
	}
	return r, nil
}

// Others returns the other nodes that have a log of k.
func (s logSource) Others(ctx context.Context, k sup.Key, than sup.NodeName) []string {
	at, _, _ := s.findLog(ctx, k, "")
	return slices.DeleteFunc(at, func(name string) bool { return name == string(than) })
}

// Read reads part of a log from a node.
func (s logSource) Read(ctx context.Context, at sup.NodeName, q guardian.LogRead) (p guardian.LogPage, err error) {
	if at == s.peers.Name {
		return s.logs.Read(ctx, q)
	}
	addr, err := s.cluster.NodeAddr(ctx, at)
	if err != nil {
		return p, err
	}
	ctx, cancel := context.WithTimeout(ctx, s.peers.Port.Timeout(callTimeout))
	defer cancel()
	err = s.peers.Port.Call(ctx, addr, at, methodLogs, q, &p)
	var problem *sup.Problem
	if err != nil && !errors.As(err, &problem) {
		why := err.Error()
		if errors.Is(err, context.DeadlineExceeded) {
			why = "no response within " + callTimeout.String()
		}
		err = &sup.Problem{
			Code: sup.CodeNodeUnreachable, Node: at,
			Detail: fmt.Sprintf("the log of %s is on node %s, which does not answer: %s", q.Key, at, why),
		}
	}
	return p, err
}
