package node

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/supnode/supnode/format"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/feature"
	"github.com/supnode/supnode/internal/warning"
	"github.com/supnode/supnode/node/internal/actors/locator"
	"github.com/supnode/supnode/node/internal/images"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/request"
	sup "github.com/supnode/supnode/supervisor"
)

// maxStaying bounds the children that the answer for a draining node lists as staying.
const maxStaying = 100

// MaxPage bounds the children or events of one Answer.
const MaxPage = 1000

// Read runs a query. Reads are linearizable unless Query.Stale is set, in which case a server reads
// its own replica and an agent asks any server. So does a server that has not caught up, instead of
// returning a list of workloads or "not found". The caller owns the answer. Errors are
// *supervisor.Problem or the context's error.
func (n *Node) Read(ctx context.Context, q Query) (Answer, error) {
	a, err := n.read(ctx, q)
	if err != nil || a.Manifest == nil || len(fsm.VolumeUsersOf(a.Manifest)) == 0 {
		return a, err
	}
	about, err := n.read(ctx, Query{Kind: QueryCluster, Stale: q.Stale}) // Answer.Export needs the version
	a.Cluster = about.Cluster
	return a, err
}

func (n *Node) read(ctx context.Context, q Query) (Answer, error) {
	if !utf8.ValidString(string(q.Supervisor) + string(q.Child+q.ReplicaOf) + string(q.Node) + string(q.Status) + q.After + q.Name) {
		return Answer{}, sup.InvalidSpec([]sup.FieldError{{Location: "request", Message: "contains text that is not UTF-8"}})
	}
	switch s := n.server(); {
	case q.Stale:
		return n.readStale(ctx, q)
	case ctx.Value(outageReadsKey{}) != nil:
		return n.readDespiteOutage(ctx, q)
	case s != nil && (q.Kind == QueryCluster && q.Set == nil || q.Kind == QueryServers):
		return s.readAboutCluster(ctx, q)
	}
	return n.atLeader.read.Call(ctx, q)
}

// readAboutCluster catches up and answers in place of a leader of an earlier release. That cannot tell
// which nodes need an upgrade, and the first release lacks these queries.
func (s *server) readAboutCluster(ctx context.Context, q Query) (Answer, error) {
	n, asked := s.node, q
	version, err := n.awaitVersion(ctx)
	if err != nil {
		return Answer{}, err
	}
	if !feature.VersionedCluster.In(version) {
		asked = Query{Kind: QuerySupervisors, Limit: 1}
	}
	a, err := n.atLeader.read.Call(ctx, asked)
	leaderIsOlder := asked.Kind != q.Kind || a.Cluster != nil && a.Cluster.Latest < format.Version
	if err != nil || !leaderIsOlder {
		return a, err
	}
	if err := s.awaitIndex(ctx, a.Index); err != nil {
		return Answer{}, err
	}
	return s.answer(q)
}

// awaitIndex waits until the replica has applied the entry that the leader has reported.
func (s *server) awaitIndex(ctx context.Context, index uint64) error {
	ctx, cancel := context.WithTimeout(ctx, request.LeaderTimeout(ctx))
	defer cancel()
	return s.replica.FSM.WaitIndex(ctx, index)
}

// handleRead is a linearizable read at the leader.
func (s *server) handleRead(ctx context.Context, q Query) (Answer, error) {
	lead := s.election.Leadership()
	if lead == nil {
		return Answer{}, s.node.router.NotLeader()
	}
	wait, cancel := context.WithTimeout(ctx, request.LeaderTimeout(ctx))
	defer cancel()
	index, err := lead.Driver.ReadIndex(wait)
	if err != nil {
		return Answer{}, fmt.Errorf("%w: %w", s.node.router.NotLeader(), err)
	}
	if err := s.replica.FSM.WaitIndex(wait, index); err != nil {
		return Answer{}, err
	}
	if q.Kind == QueryChanges && q.Manifest != nil {
		return s.dryRun(ctx, q) // its downloads may take longer than the timeout
	}
	a, err := s.answer(q)
	if err == nil && q.Kind == QueryCluster && q.Set != nil {
		if err = s.CheckVersion(fsm.Command{Set: q.Set}); err == nil {
			err = orNil(s.checkSettings(wait, q.Set))
		}
	}
	return a, err
}

// answer reads the local replica.
func (s *server) answer(q Query) (a Answer, err error) {
	leader := s.node.router.LeaderName()
	s.replica.FSM.View(func(state *fsm.State) {
		a, err = s.query(state, q, leader)
		a.Index, a.By, a.Leader = state.Index(), s.node.cfg.Name, leader
	})
	if a.Child != nil {
		s.explainStart(a.Child)
	}
	for i := range a.Children {
		s.explainStart(&a.Children[i])
	}
	return a, err
}

func (s *server) query(state *fsm.State, q Query, leader sup.NodeName) (a Answer, err error) {
	limit := q.Limit
	if limit <= 0 || limit > MaxPage {
		limit = MaxPage
	}
	if q.Kind == QueryChild && q.Name != "" {
		k, ok := state.NameOf(q.Name)
		if !ok {
			return a, nameNotFound(q.Name)
		}
		q.Supervisor, q.Child = k.Supervisor, k.Child
	}
	switch q.Kind {
	case QuerySupervisors:
		a.Supervisors, a.Next, err = supervisorsPage(state, q.After)
		for i, info := range a.Supervisors {
			a.Supervisors[i] = s.node.uptime(info)
		}
		return a, err
	case QueryPlace:
		p, err := locator.Lookup(state, sup.Key{Supervisor: q.Supervisor, Child: q.Child})
		a.Place = (*Place)(&p)
		return a, err
	case QueryCheckpoint:
		kept, p := state.Checkpoint(sup.Key{Supervisor: q.Supervisor, Child: q.Child})
		if kept != nil && kept.NoState {
			kept = nil
		}
		return Answer{Checkpoint: kept}, orNil(p)
	case QuerySecrets:
		return s.querySecrets(state, q, limit)
	case queryAlarms:
		return readAlarms(state, q)
	case QuerySchedules:
		return s.querySchedules(state, q)
	case QueryHistory, QueryManifest:
		return queryHistory(state, q)
	case QuerySupervisor, QueryChildren, QueryChild, QueryCount:
		if q.Kind == QueryChildren && q.Supervisor == "" {
			break // children of all supervisors
		}
		info, ok := state.InfoWithoutHealth(q.Supervisor)
		if !ok && (q.Status != sup.StatusEnded || len(state.Ended(q.Supervisor)) == 0) { // a failed start leaves ended children
			return a, &sup.Problem{Code: sup.CodeSupervisorNotFound, Supervisor: q.Supervisor,
				Detail: fmt.Sprintf("supervisor %q not found", q.Supervisor)}
		}
		info = s.node.uptime(info)
		a.Supervisor = &info
	}
	switch q.Kind {
	case QuerySupervisor:
		a.Supervisor.Health, a.Supervisor.SlowStarts = new(state.Health(q.Supervisor)), state.SlowStarts(q.Supervisor)
	case QueryChildren:
		match := func(c *sup.ChildInfo) bool {
			return (q.Node == "" || c.Node == q.Node) && (q.Status == "" || c.Status == q.Status) &&
				(q.ReplicaOf == "" || c.ReplicaOf == q.ReplicaOf) && (!q.HasPort || c.Port != 0)
		}
		if q.Supervisor == "" {
			a.Children, a.Next, err = allChildrenPage(state, q.After, limit, match)
			return a, err
		}
		if _, err := strconv.ParseUint(q.After, 10, 64); q.After != "" && err != nil {
			return a, noCursor(q.After)
		}
		if q.Status == sup.StatusEnded {
			a.Children = slices.DeleteFunc(state.Ended(q.Supervisor), func(c sup.ChildInfo) bool { return !match(&c) })
			break
		}
		if q.ReplicaOf != "" {
			a.Children, a.Next = replicasPage(state, q, limit, match)
			break
		}
		a.Children, a.Next = childrenPage(state, q.Supervisor, q.After, limit, MaxPageBytes, match)
	case QueryChild:
		c, ok := state.ChildInfo(sup.Key{Supervisor: q.Supervisor, Child: q.Child})
		if !ok {
			return a, &sup.Problem{Code: sup.CodeChildNotFound, Supervisor: q.Supervisor, Child: q.Child,
				Detail: fmt.Sprintf("supervisor %q has no child %q%s", q.Supervisor, q.Child, describeExit(state, q))}
		}
		a.Child, a.LastNode = &c, state.Child(sup.Key{Supervisor: q.Supervisor, Child: q.Child}).LastNode
	case QueryCount:
		c := state.Counts(q.Supervisor)
		a.Count = &c
	case QueryNodes:
		a.Nodes = []sup.NodeInfo{}
		reserved := state.Reserved()
		for m := range state.Nodes() {
			a.Nodes = append(a.Nodes, s.nodeInfo(state, m, leader, reserved[m.Name]))
		}
	case QueryNode:
		m := state.Node(q.Node)
		if m == nil {
			return a, &sup.Problem{Code: sup.CodeNodeNotFound, Node: q.Node, Detail: fmt.Sprintf("node %q not found", q.Node)}
		}
		info := s.nodeInfo(state, m, leader, state.Reserved()[m.Name])
		info.Staying, info.Volumes = state.Staying(m.Name, maxStaying), state.VolumesOn(m.Name)
		a.Node = &info
	case QueryChanges:
		if q.Manifest == nil {
			return a, fmt.Errorf("query %q has no manifest", q.Kind)
		}
		q.Manifest = images.AsRecorded(state, q.Manifest)
		changes, p := state.Changes(q.Manifest)
		if p != nil {
			return a, p
		}
		a.Changes = changes
		a.addWarnings(slices.Concat(
			warning.List(warning.Drift, state.Apart(q.Manifest.Name, changes)...),
			warning.List(warning.Placement, state.PlacementWarnings(q.Manifest)...),
			warning.List(warning.DataLoss, state.CheckpointWarnings(q.Manifest)...)))
		state.AddValues(q.Manifest, changes)
		a.ETag = state.ETag(q.Manifest.Name)
	case QueryRebalance:
		a.Moves = state.PlanRebalance(min(limit, fsm.MaxMoves))
	case QueryCluster:
		a.Cluster = clusterInfo(state, q.Set)
	case QueryServers:
		a.Servers = s.members.Servers()
	case QueryNames:
		a.Names, a.Next, err = namesOf(state, q, limit)
		return a, err
	case QueryEvents:
		events, oldest, newest := eventsPage(state, q.Since, limit)
		if oldest > 0 && q.Since > 0 && q.Since < oldest-1 {
			return a, &sup.Problem{Code: sup.CodeEventsCompacted, Bound: int64(oldest),
				Detail: fmt.Sprintf("events up to %d are no longer kept: begin at since=%d", oldest-1, oldest-1)}
		}
		a.Events, a.LastEvent = events, newest
	default:
		return a, fmt.Errorf("unknown query %q", q.Kind)
	}
	return a, nil
}

// describeExit describes how a removed child exited. It omits output, because viewers see the text.
func describeExit(s *fsm.State, q Query) string {
	for _, c := range s.Ended(q.Supervisor) {
		if c.ID != q.Child {
			continue
		}
		how := string(c.LastExit.Reason)
		if exit := (sup.Exit{Reason: c.LastExit.Reason, Detail: c.LastExit.Detail, Cause: c.LastExit.Cause}).Bare(); exit != "" {
			how += " (" + exit + ")"
		}
		return fmt.Sprintf(" any more: it exited on node %s at %s: %s", c.Node, c.LastExit.At.Format(time.RFC3339), how)
	}
	return ""
}

// uptime fills in UptimeMS from the local clock.
func (n *Node) uptime(i sup.Info) sup.Info {
	if i.Status != sup.StatusStopped && !i.StartedAt.IsZero() {
		i.UptimeMS = max(0, time.Since(i.StartedAt).Milliseconds())
	}
	return i
}

func (s *server) nodeInfo(state *fsm.State, m *fsm.Node, leader sup.NodeName, reserved sup.Size) sup.NodeInfo {
	info := sup.NodeInfo{
		Name: m.Name, Addr: m.Addr, Status: string(m.Status), Role: "agent", Tags: m.ConfiguredTags(),
		Behaviors: slices.Clone(m.Behaviors), ChildCount: state.CountOn(m.Name), Incarnation: m.Session.Gen<<40 + m.Session.Seq,
		Drained: m.Drained, Admin: peers.AdminAddr(m.Admin, m.Addr), Orphans: listOrphans(state, m.Name), Restart: m.RestartInfo(),
	}
	if m.Drained {
		info.PerNodeCount = state.PerNodeCountOn(m.Name)
	}
	if m.Since != 0 {
		at := time.Unix(0, m.Since).UTC()
		info.Since = &at
	}
	if info.Behaviors == nil {
		info.Behaviors = []string{}
	}
	if capacity := m.Capacity(); capacity > 0 {
		info.Memory = &sup.NodeMemory{CapacityBytes: int64(capacity), ReservedBytes: int64(reserved)}
	}
	switch {
	case m.Name == leader:
		info.Role = "leader"
	case m.Voter:
		info.Role = "follower"
	}
	if lead := s.election.Leadership(); lead != nil && m.Live() && m.ExtendedUntil <= state.Clock() { // it tracks only ordinary leases
		if left, ok := lead.Driver.LeaseLeft(m.Name); ok {
			d := sup.Duration(max(0, left))
			info.LeaseExpiresIn = &d
		}
	}
	return info
}
