package replica

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/rpc"
)

// strikes reports whether a fault with probability p happens.
func (c *randomCluster) strikes(p float64) bool { return !c.calm.Load() && c.chance(p) }

func (c *randomCluster) writeDelay(s *randomServer) time.Duration {
	if s.hangs.Load() {
		return time.Minute
	}
	least := max(time.Millisecond, time.Duration(s.slow.Load()))
	if c.strikes(c.slowWrites) {
		return least + c.upTo(c.maxWrite)
	}
	return least + c.upTo(2*time.Millisecond)
}

// linkState says what happens to the messages from one server to another.
type linkState string

const (
	linkOpen    linkState = ""
	linkRejects linkState = "rejects"
	linkHolds   linkState = "holds" // until it changes, as TCP does
)

// randomLink injects faults into each request and reply of a process.
type randomLink struct {
	transport
	c *randomCluster
	p *process
}

var errMessageLost = errors.New("the test dropped the message")

// kind classifies messages. Each request has its own connection, so one kind can overtake another.
type kind int

const (
	heartbeatKind kind = iota
	voteRequestKind
	voteReplyKind
	otherKind
	kinds
)

// travel waits while a message is under way, and reports whether it arrives.
func (l randomLink) travel(from, to raft.ServerID, k kind) bool {
	c := l.c
	if c.strikes(c.delays[k]) {
		l.sleep(c.upTo(c.maxDelay))
	}
	for sent := time.Now(); l.p.ctx.Err() == nil && time.Since(sent) < IOTimeout; {
		c.mu.Lock()
		state, rewired := c.links[[2]raft.ServerID{from, to}], c.rewired
		c.mu.Unlock()
		if state != linkHolds && !c.isHung(from) && !c.isHung(to) {
			return state == linkOpen && !c.strikes(c.drops)
		}
		select {
		case <-rewired:
		case <-l.p.ctx.Done():
		case <-time.After(IOTimeout - time.Since(sent)):
		}
	}
	return false
}

func (l randomLink) sleep(length time.Duration) {
	select {
	case <-time.After(length):
	case <-l.p.ctx.Done():
	}
}

// exchange carries a request and its reply. A copy of the request may arrive much later, whether or not
// the request itself arrives.
func exchange[Reply any](l randomLink, to raft.ServerID, k kind, reply *Reply, send func(*Reply) error) error {
	c, from := l.c, l.p.id
	deliver := func(reply *Reply) error {
		if !l.travel(from, to, k) {
			return errMessageLost
		}
		defer func() { c.audit(c.process(to)) }()
		return send(reply)
	}
	if l.p.ctx.Err() == nil && c.strikes(c.repeats) {
		c.tasks.Go(func() {
			l.sleep(c.upTo(c.maxDelay))
			_ = deliver(new(Reply))
		})
	}
	var got Reply
	if err := deliver(&got); err != nil {
		return err
	}
	back := k
	if k == voteRequestKind {
		back = voteReplyKind
	}
	if !l.travel(to, from, back) {
		return errMessageLost
	}
	*reply = got
	return nil
}

func (l randomLink) AppendEntries(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if !isTermQuery(req) {
		l.c.checkAppend(l.p, req)
	}
	sent := *req // Raft reuses req
	k := otherKind
	if isHeartbeat(req) {
		k = heartbeatKind
	}
	return exchange(l, id, k, resp, func(resp *raft.AppendEntriesResponse) error { return l.transport.AppendEntries(id, addr, &sent, resp) })
}

func (l randomLink) InstallSnapshot(
	id raft.ServerID, addr raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	content, err := io.ReadAll(data)
	if err != nil {
		return err
	}
	return exchange(l, id, otherKind, resp, func(resp *raft.InstallSnapshotResponse) error {
		half := len(content) / 2
		body := io.MultiReader(bytes.NewReader(content[:half]), midTransfer{l, id}, bytes.NewReader(content[half:]))
		return l.transport.InstallSnapshot(id, addr, req, resp, body)
	})
}

// midTransfer is an empty part of a transfer, at which the sender or the receiver may hang.
type midTransfer struct {
	randomLink
	to raft.ServerID
}

func (m midTransfer) Read([]byte) (int, error) {
	c := m.c
	p := pick(c, []*process{m.p, m.p, c.process(m.to)})
	if p == nil || p.ctx.Err() != nil || c.weights[membership] > 0 || !c.strikes(c.hangs) || !c.hung.CompareAndSwap(nil, p) {
		return 0, io.EOF
	}
	c.note(p.id, "HANG", m.p.id, m.to)
	select {
	case <-p.ctx.Done():
	case <-m.p.ctx.Done():
	}
	return 0, errMessageLost
}

func (l randomLink) RequestVote(id raft.ServerID, addr raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return exchange(l, id, voteRequestKind, resp, func(resp *raft.RequestVoteResponse) error {
		select {
		case l.c.voting <- ballot{l.p.id, id}:
		default:
		}
		return l.transport.RequestVote(id, addr, req, resp)
	})
}

func (l randomLink) RequestPreVote(id raft.ServerID, addr raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	return exchange(l, id, otherKind, resp, func(resp *raft.RequestPreVoteResponse) error { return l.transport.RequestPreVote(id, addr, req, resp) })
}

func (l randomLink) TimeoutNow(id raft.ServerID, addr raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return exchange(l, id, otherKind, resp, func(resp *raft.TimeoutNowResponse) error { return l.transport.TimeoutNow(id, addr, req, resp) })
}

// ballot is a request for a vote.
type ballot struct{ candidate, voter raft.ServerID }

// injectFault performs one of the profile's actions on a random server, or on the one that is voting.
func (c *randomCluster) injectFault(during ballot) {
	s := pick(c, c.servers)
	if during.voter != "" {
		s = c.server(during.voter)
	}
	p := s.running.Load()
	if s.down {
		c.start(s, nil)
	}
	if p == nil {
		return
	}
	var actions []action
	for _, a := range slices.Sorted(maps.Keys(c.weights)) {
		if a != election || during.voter == "" {
			actions = append(actions, slices.Repeat([]action{a}, c.weights[a])...)
		}
	}
	if len(actions) == 0 {
		return
	}
	switch pick(c, actions) {
	case isolation:
		c.cutLinks(func(from, to *randomServer) bool { return from == s || to == s })
	case bridge:
		c.cutLinks(func(from, to *randomServer) bool { return from != s && to != s })
	case oneWayCuts:
		share := c.fraction() / 2
		c.cutLinks(func(_, _ *randomServer) bool { return c.chance(share) })
	case election:
		c.note(s.id, "TIMEOUT NOW")
		c.tasks.Go(func() { p.TimeoutNow(p.ctx, p.id) })
	case snapshot:
		c.takeSnapshot(p)
	case crash:
		if c.crash(s); c.chance(0.5) {
			c.start(s, nil)
		}
	case membership:
		c.changeMembership(p)
	case logFreeze:
		c.freezeLog(p)
	case slowDisk:
		write, shared := c.upTo(c.maxSlowDisk), c.chance(0.5)
		for _, other := range c.servers {
			if other == s || shared {
				c.note(other.id, "SLOW DISK", write)
				other.slow.Store(int64(write))
			}
		}
	}
}

// cutLinks replaces all earlier cuts by those that cut selects.
func (c *randomCluster) cutLinks(cut func(from, to *randomServer) bool) {
	links := map[[2]raft.ServerID]linkState{}
	for _, from := range c.servers {
		for _, to := range c.servers {
			if from != to && cut(from, to) {
				links[[2]raft.ServerID{from.id, to.id}] = pick(c, []linkState{linkRejects, linkHolds, linkHolds})
			}
		}
	}
	c.note("", "CUT", links)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.links = links
	close(c.rewired)
	c.rewired = make(chan struct{})
}

func (c *randomCluster) takeSnapshot(p *process) {
	if p.snapshotting.Swap(true) {
		return
	}
	trailing := pick(c, []uint64{0, 1, 8})
	c.tasks.Go(func() {
		defer p.snapshotting.Store(false)
		_, _ = p.snapshot(p.ctx, trailing, p.busy.Pacer) // Raft refuses some, as during a membership change
	})
}

// freezeLog freezes the leader's log for a while. As in a transfer, a candidate may start an election meanwhile.
func (c *randomCluster) freezeLog(candidate *process) {
	leader := c.leader()
	if leader == nil || leader.freezing.Swap(true) {
		return
	}
	c.freezes.Add(1)
	c.tasks.Go(func() {
		defer leader.freezing.Store(false)
		last, resume := leader.FreezeLog(c.upTo(100 * time.Millisecond))
		defer resume()
		c.note(leader.id, "FREEZE", last)
		if candidate != leader && c.chance(0.5) {
			c.note(candidate.id, "TIMEOUT NOW")
			c.tasks.Go(func() { candidate.TimeoutNow(candidate.ctx, candidate.id) })
		}
		poll.Sleep(leader.ctx, c.upTo(2*randomElectionTimeout))
	})
}

// changeMembership adds, promotes, demotes or removes a server under the conditions of rules B3 and B6,
// without which the library can be left without a leader.
func (c *randomCluster) changeMembership(p *process) {
	leader := c.leader()
	if leader == nil || leader == p {
		return
	}
	r, addr, voters := leader.Raft, raft.ServerAddress(p.id), leader.VoterIDs()
	others := slices.DeleteFunc(slices.Clone(voters), func(id raft.ServerID) bool { return id == p.id })
	lags := func(id raft.ServerID) bool {
		other, index := c.process(id), r.CommitIndex()
		return other == nil || other.Raft.LastIndex() < index || other.TermOf(index) != leader.TermOf(index)
	}
	current := len(slices.DeleteFunc(slices.Clone(others), lags))
	const now = time.Nanosecond // the conditions may not hold later
	var change func() raft.IndexFuture
	switch {
	case leader.IDOf(rpc.NodeOf(p.id)) == "":
		change = func() raft.IndexFuture { return r.AddNonvoter(p.id, addr, 0, now) }
	case len(others) == len(voters) && current == len(others) && !lags(p.id):
		change = func() raft.IndexFuture { return r.AddVoter(p.id, addr, 0, now) }
	case len(others) == len(voters) || current <= len(others)/2:
		return
	case c.chance(0.5):
		change = func() raft.IndexFuture { return r.DemoteVoter(p.id, 0, now) }
	default:
		change = func() raft.IndexFuture { return r.RemoveServer(p.id, 0, now) }
	}
	c.tasks.Go(func() { change() })
}
