package volumes

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

// maxUsers bounds sup.VolumeInfo.Users.
const maxUsers = 100

// Cluster is the leader's view of the state.
type Cluster interface {
	View(func(*fsm.State))
	// Barrier waits until the state is current, and fails on any node but the leader.
	Barrier(context.Context) error
	// Propose commits a command and reports whether its preconditions held.
	Propose(context.Context, fsm.Command) (bool, error)
}

// Leader decides on which copies a child starts.
type Leader struct {
	Cluster Cluster
	Peers   *peers.Client

	binding sync.Mutex // held from a decision to its commit, so that a group is not bound on two nodes
}

// OpenRequest asks for the volumes of an incarnation.
type OpenRequest struct {
	User   sup.Key         `cbor:"1,keyasint"`
	Inc    sup.Incarnation `cbor:"2,keyasint"`
	Node   sup.NodeName    `cbor:"3,keyasint"`
	Staged []fsm.Volume    `cbor:"4,keyasint,omitempty"` // new copies, with the versions from OpenReply.Stage
}

// OpenReply has the committed bindings, unless the node must ask again.
type OpenReply struct {
	Bound []fsm.Volume `cbor:"1,keyasint,omitempty"`
	Stage []fsm.Volume `cbor:"2,keyasint,omitempty"` // the volumes that need a new copy first
	Wait  string       `cbor:"3,keyasint,omitempty"` // why nothing can be decided yet
}

// census is what the nodes have answered to a survey.
type census struct {
	copies   map[sup.Key][]sup.VolumeCopy
	answered map[sup.NodeName]bool
	silent   []sup.NodeName          // live nodes that did not answer
	failures map[sup.NodeName]string // of nodes that could not read their copies
}

// survey has the live nodes retire the copies that were replaced, and collects what they hold.
func (l *Leader) survey(ctx context.Context, n sup.Name) (*census, error) {
	if err := l.Cluster.Barrier(ctx); err != nil {
		return nil, err
	}
	q := surveyRequest{Supervisor: n}
	var nodes []*fsm.Node
	l.Cluster.View(func(s *fsm.State) {
		q.Volumes, nodes = s.Volumes(n), slices.DeleteFunc(slices.Collect(s.Nodes()), func(n *fsm.Node) bool { return !n.Live() })
	})
	replies := peers.FanOut(nodes, func(n *fsm.Node) *surveyReply {
		ctx, cancel := context.WithTimeout(ctx, 2*l.Peers.CallTimeout())
		defer cancel()
		var reply surveyReply
		if err := l.Peers.Port.Call(ctx, n.Addr, n.Name, methodSurvey, q, &reply); err != nil && !peers.IsUnsupported(err) {
			return nil
		}
		return &reply
	})
	c := &census{copies: map[sup.Key][]sup.VolumeCopy{}, answered: map[sup.NodeName]bool{}, failures: map[sup.NodeName]string{}}
	for i, reply := range replies {
		name := nodes[i].Name
		if reply == nil {
			c.silent = append(c.silent, name)
			continue
		}
		c.answered[name] = true
		if reply.Failure != "" {
			c.failures[name] = reply.Failure
		}
		for _, local := range reply.Copies {
			local.Copy.Node = name
			c.copies[local.Key] = append(c.copies[local.Key], local.Copy)
		}
	}
	return c, ctx.Err()
}

// candidates returns the copies other than the bound one that may hold the volume's current data.
func (c *census) candidates(v fsm.Volume) []sup.VolumeCopy {
	return slices.DeleteFunc(slices.Clone(c.copies[v.Key]), func(held sup.VolumeCopy) bool {
		return held.State != sup.CopyActive || held.ID == v.Copy && held.Node == v.Node || slices.Contains(v.Retired, held.ID)
	})
}

// ambiguity explains why an operator must choose a volume's copy, or returns "".
func (c *census) ambiguity(v fsm.Volume) string {
	var found []string
	if v.Copy != "" {
		found = append(found, fmt.Sprintf("%s on %s", v.Copy, v.Node))
	}
	for _, held := range c.candidates(v) {
		found = append(found, fmt.Sprintf("%s on %s", held.ID, held.Node))
	}
	const remedy = "choose the current copy with `supnode volumes bind %[1]s COPY`"
	if len(found) > 1 {
		return fmt.Sprintf("volume %s has several copies (%s); "+remedy, v.Key, strings.Join(found, ", "))
	}
	if slices.ContainsFunc(c.copies[v.Key], func(held sup.VolumeCopy) bool { return held.ID == v.Copy && held.State == sup.CopyRetired }) {
		return fmt.Sprintf("volume %s is bound to the retired copy %s; "+remedy, v.Key, v.Copy)
	}
	if v.Copy == "" && len(found) == 0 { // its successor is on a node that is absent
		for _, held := range c.copies[v.Key] {
			if held.State == sup.CopyRetired && v.Version == 0 {
				return fmt.Sprintf("volume %s has only the retired copy %s; start the node that has its successor, or "+remedy, v.Key, held.ID)
			}
		}
	}
	return ""
}

// Open decides on the copies of a child's volumes and commits that. An unbound name adopts its only copy,
// or gets the one that the child's node has staged.
func (l *Leader) Open(ctx context.Context, q OpenRequest) (OpenReply, error) {
	c, err := l.survey(ctx, fsm.VolumeKey(q.User.Supervisor, "").Supervisor)
	if err != nil {
		return OpenReply{}, err
	}
	l.binding.Lock()
	defer l.binding.Unlock()
	var reply OpenReply
	l.Cluster.View(func(s *fsm.State) { reply, err = c.decide(s, q) })
	if err != nil || len(reply.Bound) == 0 {
		return reply, err
	}
	ok, err := l.Cluster.Propose(ctx, fsm.Command{OpenVolumes: &fsm.OpenVolumes{User: q.User, Inc: q.Inc, Volumes: reply.Bound}})
	l.Cluster.View(func(s *fsm.State) {
		for i, want := range reply.Bound {
			reply.Bound[i] = s.Volume(want.Key)
			ok = ok && reply.Bound[i].Copy == want.Copy
		}
	})
	if !ok || reply.Wait != "" {
		return OpenReply{Wait: cmp.Or(reply.Wait, "the child or its volumes have changed")}, err
	}
	return reply, err
}

// decide returns the reply to a request, in which Bound has yet to be committed. If Wait is also set,
// Bound has only adoptions, which may send the child to another node.
func (c *census) decide(s *fsm.State, q OpenRequest) (reply OpenReply, err error) {
	user := s.Child(q.User)
	if user == nil || user.Inc != q.Inc || user.Node != q.Node {
		return reply, conflict("%s is no longer placed on %s", q.User, q.Node)
	}
	var adopted []fsm.Volume
	for _, k := range fsm.VolumesOf(q.User.Supervisor, user.Spec) {
		v := s.Volume(k)
		if why := c.ambiguity(v); why != "" {
			return reply, conflict("%s", why)
		}
		if v.Copy != "" {
			reply.Bound = append(reply.Bound, v)
			continue
		}
		absent := s.MayHideVolumes()
		if s.Gen() > 1 {
			absent = append(absent, slices.Sorted(maps.Keys(c.failures))...)
		}
		if absent = append(absent, c.silent...); len(absent) > 0 {
			return OpenReply{Wait: fmt.Sprintf("volume %s is not created or adopted while node %s may have a copy of it; "+
				"start that node with its exec.volumes, or run `supnode nodes remove %[2]s`", k, absent[0])}, nil
		}
		staged := slices.IndexFunc(q.Staged, func(w fsm.Volume) bool { return w.Key == k && w.Version == v.Version })
		switch found := c.candidates(v); {
		case len(found) > 0:
			v.Node, v.Copy = found[0].Node, found[0].ID
			adopted = append(adopted, v)
		case staged >= 0:
			v.Node, v.Copy = q.Node, q.Staged[staged].Copy
			reply.Bound = append(reply.Bound, v)
		case !slices.ContainsFunc(reply.Stage, func(w fsm.Volume) bool { return w.Key == k }):
			reply.Stage = append(reply.Stage, v)
		}
	}
	if len(adopted) > 0 {
		return OpenReply{Bound: adopted, Wait: "a volume was just adopted"}, nil
	}
	if why := s.VolumeRestriction(user, s.Node(q.Node)); why != "" {
		return OpenReply{}, conflict("%s", why)
	}
	if len(reply.Stage) > 0 {
		reply.Bound = nil
	}
	return reply, nil
}

// ListRequest selects one volume, or all if it is zero.
type ListRequest struct {
	Only sup.Key `cbor:"1,keyasint"`
}

// List describes the volumes that have a binding, a copy or a user, or else the one that q selects.
func (l *Leader) List(ctx context.Context, q ListRequest) (list []sup.VolumeInfo, err error) {
	n := q.Only.Supervisor
	c, err := l.survey(ctx, n)
	if err != nil {
		return nil, err
	}
	l.Cluster.View(func(s *fsm.State) {
		users := map[sup.Key][]fsm.VolumeUser{}
		for k := range c.copies {
			users[k] = nil
		}
		for _, v := range s.Volumes(n) {
			if v.Copy != "" {
				users[v.Key] = nil
			}
		}
		for rec := range s.Supervisors() {
			if rec.Name.Depth() > 1 || n != "" && rec.Name != n {
				continue
			}
			for _, u := range s.VolumeUsers(rec.Name) {
				for _, k := range u.Volumes {
					users[k] = append(users[k], u)
				}
			}
		}
		if n != "" {
			users = map[sup.Key][]fsm.VolumeUser{q.Only: users[q.Only]}
		}
		for k := range users {
			list = append(list, c.describe(s.Volume(k), users[k]))
		}
	})
	slices.SortFunc(list, func(a, b sup.VolumeInfo) int {
		return cmp.Or(cmp.Compare(a.Supervisor, b.Supervisor), cmp.Compare(a.Name, b.Name))
	})
	return list, nil
}

func (c *census) describe(v fsm.Volume, users []fsm.VolumeUser) sup.VolumeInfo {
	info := sup.VolumeInfo{
		Supervisor: v.Key.Supervisor, Name: v.Key.Child, Node: v.Node, Copy: v.Copy, Version: v.Version,
		Copies: c.copies[v.Key], Problem: c.ambiguity(v),
	}
	for _, u := range users {
		if info.InUse = info.InUse || u.Placed; len(info.Users) < maxUsers && !slices.Contains(info.Users, u.Key.String()) {
			info.Users = append(info.Users, u.Key.String())
		}
	}
	switch {
	case info.Problem != "" || v.Copy == "" || findCopy(info, v.Copy) != nil:
	case !c.answered[v.Node]:
		info.Problem = fmt.Sprintf("node %s is down or does not answer", v.Node)
	default:
		info.Problem = fmt.Sprintf("copy %s is missing on %s", v.Copy, v.Node)
		if why := c.failures[v.Node]; why != "" {
			info.Problem += ": " + why
		}
	}
	return info
}

// findCopy returns the copy with an ID, preferably on the bound node, or nil.
func findCopy(info sup.VolumeInfo, id string) (found *sup.VolumeCopy) {
	for i, held := range info.Copies {
		if held.ID == id && (found == nil || held.Node == info.Node) {
			found = &info.Copies[i]
		}
	}
	return found
}
