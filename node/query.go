package node

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/internal/manifest/warning"
	"github.com/supnode/supnode/internal/secret"
	"github.com/supnode/supnode/node/internal/actors/locator"
	"github.com/supnode/supnode/node/internal/admission"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/platform/images"
	sup "github.com/supnode/supnode/supervisor"
)

// maxStaying bounds the children that the answer for a draining node lists as staying.
const maxStaying = 100

func (s *server) query(state *fsm.State, q backend.Query, leader sup.NodeName) (a backend.Answer, err error) {
	limit := q.Limit
	if limit <= 0 || limit > backend.MaxPage {
		limit = backend.MaxPage
	}
	if q.Kind == backend.QueryChild && q.Name != "" {
		k, ok := state.NameOf(q.Name)
		if !ok {
			return a, nameNotFound(q.Name)
		}
		q.Supervisor, q.Child = k.Supervisor, k.Child
	}
	switch q.Kind {
	case backend.QuerySupervisors:
		a.Supervisors, a.Next, err = supervisorsPage(state, q.After, q.Lists)
		for i, info := range a.Supervisors {
			a.Supervisors[i] = s.node.uptime(info)
		}
		return a, err
	case backend.QueryPlace:
		p, err := locator.Lookup(state, sup.Key{Supervisor: q.Supervisor, Child: q.Child})
		a.Place = (*backend.Place)(&p)
		return a, err
	case backend.QueryCheckpoint:
		kept, p := state.Checkpoint(sup.Key{Supervisor: q.Supervisor, Child: q.Child})
		if kept != nil && kept.NoState {
			kept = nil
		}
		return backend.Answer{Checkpoint: kept}, orNil(p)
	case backend.QuerySecrets:
		return s.querySecrets(state, q, limit)
	case backend.QueryAlarms:
		return readAlarms(state, q)
	case backend.QuerySchedules:
		return s.querySchedules(state, q)
	case backend.QueryHistory, backend.QueryManifest:
		return queryHistory(state, q)
	case backend.QuerySupervisor, backend.QueryChildren, backend.QueryChild, backend.QueryCount:
		if q.Kind == backend.QueryChildren && q.Supervisor == "" {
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
	case backend.QuerySupervisor:
		if !q.Brief {
			info, _ := state.Info(q.Supervisor)
			a.Supervisor = new(s.node.uptime(info))
		}
		if q.StateAt != "" {
			a.Supervisor.HasState = state.HasStateAt(q.StateAt)
		}
		if q.StateAt != "" && !q.Brief {
			a.Supervisor.RetainedKeys, a.Supervisor.RetainedCheckpoints = state.RetainedAt(q.Supervisor, q.StateAt)
		}
		if q.Request != nil {
			a.Wait = new(state.RequestWait(q.Supervisor, *q.Request))
		}
	case backend.QueryChildren:
		match := func(c *sup.ChildInfo) bool {
			return (q.Node == "" || c.Node == q.Node) && (q.Status == "" || c.Status == q.Status) &&
				(q.ReplicaOf == "" || c.ReplicaOf == q.ReplicaOf) && (!q.HasPort || c.Port != 0)
		}
		if q.Supervisor == "" {
			a.Children, a.Next, err = allChildrenPage(state, q.After, limit, q.Lists, match)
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
		a.Children, a.Next = childrenPage(state, q.Supervisor, q.After, limit, backend.MaxPageBytes, match)
	case backend.QueryChild:
		c, ok := state.ChildInfo(sup.Key{Supervisor: q.Supervisor, Child: q.Child})
		if !ok {
			return a, &sup.Problem{Code: sup.CodeChildNotFound, Supervisor: q.Supervisor, Child: q.Child,
				Detail: fmt.Sprintf("supervisor %q has no child %q%s", q.Supervisor, q.Child, describeExit(state, q))}
		}
		a.Child, a.LastNode = &c, state.Child(sup.Key{Supervisor: q.Supervisor, Child: q.Child}).LastNode
	case backend.QueryCount:
		c := state.Counts(q.Supervisor)
		a.Count = &c
	case backend.QueryNodes:
		a.Nodes = []sup.NodeInfo{}
		reserved := state.Reserved()
		for m := range state.Nodes() {
			a.Nodes = append(a.Nodes, s.nodeInfo(state, m, leader, reserved[m.Name]))
		}
	case backend.QueryNode:
		m := state.Node(q.Node)
		if m == nil {
			return a, &sup.Problem{Code: sup.CodeNodeNotFound, Node: q.Node, Detail: fmt.Sprintf("node %q not found", q.Node)}
		}
		info := s.nodeInfo(state, m, leader, state.Reserved()[m.Name])
		info.Staying, info.Volumes = state.Staying(m.Name, maxStaying), state.VolumesOn(m.Name)
		info.Wait = state.DrainWait(m.Name, info.Staying)
		a.Node = &info
	case backend.QueryChanges:
		if q.Manifest == nil {
			return a, fmt.Errorf("query %q has no manifest", q.Kind)
		}
		q.Manifest = images.AsRecorded(state, q.Manifest)
		changes, p := state.Changes(q.Manifest)
		if p != nil {
			return a, p
		}
		a.AddWarnings(slices.Concat(
			warning.List(warning.Drift, state.Apart(q.Manifest.Name, changes)...),
			warning.List(warning.SharedVolume, admission.OneOffWarnings(state, q.Manifest, changes)...),
			warning.List(warning.Placement, state.PlacementWarnings(q.Manifest)...),
			warning.List(warning.DataLoss, state.CheckpointWarnings(q.Manifest)...)))
		state.AddValues(q.Manifest, changes)
		addValuesOfStopped(state, q.Manifest, changes)
		a.Changes = state.ReportedChanges(q.Manifest.Name, changes)
		a.ETag = state.ETag(q.Manifest.Name)
	case backend.QueryRebalance:
		a.Moves = state.PlanRebalance(min(limit, fsm.MaxMoves))
	case backend.QueryCluster:
		a.Cluster = clusterInfo(state, q.Set)
	case backend.QueryServers:
		a.Servers = s.members.Servers()
	case backend.QueryNames:
		a.Names, a.Next, err = namesOf(state, q, limit)
		return a, err
	case backend.QueryEvents:
		_, oldest, newest := state.Events(q.Since, 0)
		if oldest > 0 && q.Since > 0 && q.Since < oldest-1 {
			return a, &sup.Problem{Code: sup.CodeEventsCompacted, Bound: int64(oldest),
				Detail: fmt.Sprintf("events up to %d are no longer kept: begin at since=%d", oldest-1, oldest-1)}
		}
		events, examined := eventsPage(state, q.App, max(q.Since, oldest-1), newest, limit)
		a.Events, a.LastEvent = events, newest
		if q.App != "" {
			a.Examined = examined
		}
	default:
		return a, fmt.Errorf("unknown query %q", q.Kind)
	}
	return a, nil
}

// describeExit describes how a removed child exited. It omits output, because viewers see the text.
func describeExit(s *fsm.State, q backend.Query) string {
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

// maxListedOrphans bounds NodeInfo.Orphans.
const maxListedOrphans = 100

func listOrphans(state *fsm.State, n sup.NodeName) (list []sup.Orphan) {
	all := state.Orphans(n)
	for _, o := range all[:min(len(all), maxListedOrphans)] {
		list = append(list, sup.Orphan{Supervisor: o.Key.Supervisor, Child: o.Key.Child, Incarnation: o.Inc.Token()})
	}
	return list
}

// clusterInfo describes the cluster, with change applied to its settings if not nil.
func clusterInfo(s *fsm.State, change *fsm.Set) *sup.ClusterInfo {
	set := s.Settings()
	if change != nil {
		set = set.With(change)
	}
	c := &sup.ClusterInfo{ID: s.Cluster(), Version: s.Version(), Latest: format.Version, Older: s.Older(format.Version),
		HeartbeatInterval: sup.Duration(set.HeartbeatInterval), LeaseTTL: sup.Duration(set.LeaseTTL),
		FastFailover: set.FastFailover, EventHistory: set.EventHistory,
		NodeLostAfter: sup.Duration(set.Lease().Wait()).Round(time.Millisecond)}
	if feature.RetainedTrees.In(s.Version()) {
		c.RetainedBytes, c.RetainedInUse = set.RetentionLimit(), s.RetainedBytes()
	}
	c.LegacyDefaults = s.LegacyDefaults()
	if c.Older == nil {
		c.Older = []sup.NodeReason{}
	}
	for _, r := range s.Revoked() {
		c.Revoked = append(c.Revoked, sup.Revoked{Node: r.Node, Until: time.Unix(0, r.Wall).UTC()})
	}
	return c
}

func queryHistory(state *fsm.State, q backend.Query) (backend.Answer, error) {
	switch {
	case q.Revision == nil:
		return backend.Answer{}, sup.InvalidSpec([]sup.FieldError{{Location: "revision", Message: "is required"}})
	case q.Kind == backend.QueryHistory:
		list, p := state.History(q.Supervisor)
		return backend.Answer{Revisions: list, Attempts: state.Attempts(q.Supervisor)}, orNil(p)
	}
	m, p := state.Export(q.Supervisor, *q.Revision)
	if !m.Compose || feature.ExplicitProjects.In(state.Version()) { // until then, a project is applied without escapes
		m = m.Escaped()
	}
	return backend.Answer{Manifest: &m, ETag: state.ETag(q.Supervisor)}, orNil(p)
}

func nameNotFound(name string) *sup.Problem {
	return &sup.Problem{Code: sup.CodeNameNotFound, Name: name, Detail: fmt.Sprintf("no child has the name %q", name)}
}

// namesOf answers a QueryNames.
func namesOf(s *fsm.State, q backend.Query, limit int) (list []sup.NameInfo, next string, err error) {
	var named []fsm.Named
	more := false
	if q.Name == "" {
		named, more = s.Names(q.After, limit)
	} else if k, ok := s.NameOf(q.Name); ok {
		named = []fsm.Named{{Name: q.Name, Key: k}}
	} else {
		return nil, "", nameNotFound(q.Name)
	}
	list = make([]sup.NameInfo, 0, len(named))
	for _, one := range named {
		info := sup.NameInfo{Name: one.Name, Supervisor: one.Key.Supervisor, Child: one.Key.Child}
		if c := s.Child(one.Key); c != nil {
			info.Status, info.Node = c.Status(s.Clock()), c.Node
		}
		list = append(list, info)
	}
	if more {
		next = list[len(list)-1].Name
	}
	return list, next, nil
}

// maxSecretsPage bounds a page of secrets, each of which can list many users.
const maxSecretsPage = 200

func (s *server) querySecrets(state *fsm.State, q backend.Query, limit int) (a backend.Answer, err error) {
	if q.Secret != nil && *q.Secret != "" {
		info, p := state.SecretInfo(*q.Secret)
		if p != nil {
			return a, p
		}
		a.Secrets = []sup.SecretInfo{info}
	} else if list, more := state.SecretInfos(q.After, min(limit, maxSecretsPage)); more {
		a.Secrets, a.Next = list, list[len(list)-1].Name
	} else {
		a.Secrets = list
	}
	for i := range a.Secrets {
		a.Secrets[i].KeyMissing = s.node.secrets.Lacks(a.Secrets[i].Key)
		if user := serviceUsing(a.Secrets[i].Name); user != "" {
			a.Secrets[i].Users = []string{"(" + user + ")"}
		}
	}
	return a, nil
}

// serviceUsing names the part of supnode that keeps a secret for itself, or returns "".
func serviceUsing(name string) string {
	switch _, isCertificate := fsm.ACMEHost(name); {
	case name == secret.BackupRepository:
		return "backups"
	case name == secret.NotifyTargets, name == secret.NotifyPosted:
		return "notifications"
	case name == fsm.ACMEAccount, isCertificate:
		return "automatic HTTPS"
	}
	return ""
}
