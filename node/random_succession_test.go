package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node/internal/consensus/election"
	"github.com/supnode/supnode/node/internal/leader"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
	"github.com/supnode/supnode/test/virtual"
)

// TestL10SuccessionTable combines every fault of new connections with every place and every next event.
// Two rules judge each cell:
//
//  1. A healthy majority ends up granting leases, and follows a request for a transfer.
//  2. No node loses a lease that it would have kept without L10, unless the first rule requires that.
func TestL10SuccessionTable(t *testing.T) {
	t.Parallel()
	machine.SkipUnlessRelease(t)
	for name, stagger := range map[string]time.Duration{"small": 0, "large": largestStagger} {
		for _, cell := range successionCells() {
			cell.stagger = stagger
			t.Run(name+" cluster, "+cell.String(), func(t *testing.T) {
				t.Parallel()
				cell.judge(t)
			})
		}
	}
}

// These cells of the table each need another clause of the rule.
func TestL10Succession(t *testing.T) {
	t.Parallel()
	machine.SkipUnlessIntegration(t)
	for _, cell := range []successionCell{
		{servers: 3, fault: virtual.NoDescriptors, place: aFollower, event: stopServer},
		{servers: 3, fault: virtual.NoNewConnections, place: theLeader, event: requestTransfer},
		{servers: 3, fault: virtual.CannotDial, place: aFollower, event: requestTransfer},
		{servers: 3, fault: virtual.NoNewConnections, place: theLeader, event: shutDownSlowly},
		{servers: 3, fault: virtual.NoNewConnections, place: aFollower, event: crashLeader},
		{servers: 3, fault: virtual.HandshakesRejected, place: aFollower, event: crashLeader},
		{servers: 3, fault: virtual.HandshakesHang, place: aFollower, event: crashLeader},
	} {
		t.Run(cell.String(), cell.judge)
	}
}

type successionCell struct {
	servers int
	fault   virtual.Fault // empty for none
	place   faultPlace
	event   nextEvent
	stagger time.Duration
}

// faultPlace says which servers have the fault. The followers are the first by name, which win a fast election.
type faultPlace struct {
	name      string
	leader    bool
	followers int
}

var (
	theLeader   = faultPlace{"leader", true, 0}
	aFollower   = faultPlace{"follower", false, 1}
	faultPlaces = []faultPlace{theLeader, aFollower, {"leader and follower", true, 1}, {"two followers", false, 2}}
)

type nextEvent struct {
	name string
	run  func(*succession)
}

var (
	stopServer      = nextEvent{"stopped server", func(s *succession) { s.stopHost(s.lastFollower()) }}
	crashLeader     = nextEvent{"crashed leader", (*succession).crashLeader}
	restartOthers   = nextEvent{"restarts", (*succession).restartOthers}
	requestTransfer = nextEvent{"transfer", (*succession).requestTransfers}
	shutDownSlowly  = nextEvent{"shutdown", (*succession).shutDownSlowly}
	nextEvents      = []nextEvent{
		{"nothing", func(*succession) {}}, {"late renewal", (*succession).delayRenewals},
		stopServer, crashLeader, restartOthers, requestTransfer, shutDownSlowly,
	}
)

func successionCells() (cells []successionCell) {
	for _, servers := range []int{3, 5} {
		for _, event := range nextEvents {
			cells = append(cells, successionCell{servers: servers, place: faultPlace{name: "no fault"}, event: event})
			for _, fault := range virtual.Faults {
				for _, place := range faultPlaces {
					cells = append(cells, successionCell{servers: servers, fault: fault, place: place, event: event})
				}
			}
		}
	}
	return cells
}

func (cell successionCell) String() string {
	return fmt.Sprintf("%d servers, %s %s, %s", cell.servers, cell.place.name, cell.fault, cell.event.name)
}

// judge compares the cell with runs without L10. Elections are random, so it takes several of them.
func (cell successionCell) judge(t *testing.T) {
	const comparisons = 12
	with := cell.play(t, 0, "")
	t.Log(with.history())
	if with.unserved != "" {
		t.Fatalf("a healthy majority exists, but %s", with.unserved)
	}
	if !strings.Contains(with.history(), "starting election for leadership transfer") {
		return // Raft alone has chosen the leaders
	}
	needless := with.lapsed
	for seed := uint64(0); seed < comparisons && len(needless) > 0; seed++ {
		without := cell.play(t, seed, election.WithoutL10)
		if without.unserved != "" {
			return
		}
		needless = slices.DeleteFunc(needless, func(n sup.NodeName) bool { return slices.Contains(without.lapsed, n) })
	}
	if len(needless) > 0 {
		t.Errorf("%v would have kept the lease without L10", needless)
	}
}

// succession is one run of a cell.
type succession struct {
	*randomCluster
	first  *host // the leader when the fault begins
	broken []*host

	lapsed   []sup.NodeName // the nodes that have lost a lease
	unserved string         // how the first rule was broken, or ""
}

func (cell successionCell) play(t *testing.T, seed uint64, mutant leader.Mutant) (s *succession) {
	tune := func(p *profile) {
		withDefaultLease(p)
		p.servers, p.stagger, p.slowStop = cell.servers, cell.stagger, 4*defaultTTL
	}
	l := runVirtual(t, seed, mutant, tune, func(c *randomCluster) {
		s = &succession{randomCluster: c, first: c.hosts[c.servers-1]}
		// Only a server that has been a successor before has a connection on which it can start an election.
		for _, h := range []*host{s.first, c.hosts[0], s.first} {
			c.awaitLeader(h)
		}
		time.Sleep(c.upTo(defaultTTL) + 8*cell.stagger)
		c.forgetHistory()
		s.broken = slices.Clone(c.hosts[:cell.place.followers])
		if cell.place.leader {
			s.broken = append(s.broken, s.first)
		}
		for _, h := range s.broken {
			c.net.Break(h.addr, cell.fault)
		}
		time.Sleep(3 * defaultTTL)
		c.note("EVENT %s", cell.event.name)
		cell.event.run(s)
		time.Sleep(3 * defaultTTL)
		s.awaitGrants()
		s.recordLapses(c.hosts...)
	})
	if l.violation != "" {
		t.Fatalf("%s\n%s", l.violation, l.history())
	}
	return s
}

// healthy returns the running hosts without a fault, or nil if their servers are no majority.
func (s *succession) healthy() []*host {
	hosts := slices.DeleteFunc(s.except(s.broken...), func(h *host) bool { return h.stopped.Load() })
	if 2*(len(hosts)-s.agents) <= s.servers {
		return nil
	}
	return hosts
}

func (h *host) lacksLease() bool {
	n := h.running()
	return n == nil || !n.agent.Status().Live && !n.agent.Status().Leaving
}

// awaitGrants applies the first rule.
func (s *succession) awaitGrants() {
	end := time.Now().Add(10 * defaultTTL)
	for _, h := range s.healthy() {
		for h.lacksLease() {
			if time.Now().After(end) {
				s.unserved = fmt.Sprint(h.name, " has no lease")
				return
			}
			time.Sleep(defaultHeartbeat)
		}
	}
}

func (s *succession) recordLapses(hosts ...*host) {
	for _, h := range hosts {
		if n := h.running(); n != nil && !h.stopped.Load() && n.agent.Status().Lapses > 0 {
			s.lapsed = append(s.lapsed, h.name)
		}
	}
}

// lastFollower is healthy if any of the first followers is.
func (s *succession) lastFollower() *host { return s.hosts[s.servers-2] }

func (s *succession) stopHost(h *host) {
	s.recordLapses(h)
	h.stopped.Store(true)
	_ = h.running().Leave(s.ctx) // it may be unable to reach a leader
}

// delayRenewals makes one renewal of every node late, while Raft's connections stay fast. After half
// a lease, the nodes would abandon their streams, with or without L10.
func (s *succession) delayRenewals() {
	for _, h := range s.except(s.leader()) {
		s.net.Stall(h.addr, s.leader().addr, defaultTTL*2/5)
	}
}

// crashLeader kills the first leader, which its service manager starts again. The first follower
// succeeds it, even if its fault keeps it from the fast election.
func (s *succession) crashLeader() {
	s.recordLapses(s.first)
	s.first.stopped.Store(true)
	s.first.process.Load().crash()
	time.Sleep(defaultTTL / 20)
	if next := s.hosts[0].running(); s.leader() == nil {
		_ = next.server().replica.TimeoutNow(s.ctx, next.peers.ID()) // otherwise the timeouts decide
	}
	time.Sleep(defaultTTL)
	s.first.stopped.Store(false)
}

// restartOthers restarts the healthy nodes one at a time.
func (s *succession) restartOthers() {
	for _, h := range s.except(s.broken...) {
		s.stopHost(h)
		h.stopped.Store(false)
		time.Sleep(2 * defaultTTL)
	}
}

// requestTransfers asks for the first follower, which may be refused, and then for a healthy server.
func (s *succession) requestTransfers() {
	transfer := func(to *host) error {
		from := s.leader()
		if from == nil {
			return fmt.Errorf("no server leads")
		}
		defer time.Sleep(defaultTTL)
		_, err := from.running().TransferLeadership(s.ctx, to.name)
		return err
	}
	_ = transfer(s.hosts[0])
	if healthy := s.healthy(); healthy != nil {
		if err := transfer(healthy[1]); err != nil {
			s.unserved = err.Error()
		}
	}
}

// shutDownSlowly stops the cluster while a child of the first leader outlasts the sessions of all others.
func (s *succession) shutDownSlowly() {
	child := sup.ChildSpec{ID: "slow", Behavior: "slow-on-" + string(s.first.name), ShutdownTimeout: new(sup.Duration(2 * s.slowStop))}
	n := s.leader().running()
	ctx, cancel := context.WithTimeout(s.ctx, healingTime)
	defer cancel()
	if _, err := n.ApplyManifest(ctx, sup.Spec{Name: "slow", Children: []sup.ChildSpec{child}}); err != nil {
		s.fail("the slow child did not start: %v", err)
	}
	if err := n.ShutdownCluster(ctx); err != nil {
		s.fail("the shutdown returned %v", err)
	}
	time.Sleep(s.slowStop - defaultTTL)
	if status := s.first.running().agent.Status(); status.Stopping == 0 && status.Lapses == 0 {
		s.fail("the shutdown was not slow")
	}
}

// slowBehavior runs only in p, and takes slowStop to stop unless the node loses its lease.
func (c *randomCluster) slowBehavior(p *process) actor.Behavior {
	return actor.Func("slow-on-"+string(p.name), func(ctx context.Context, _ struct{}) error {
		<-ctx.Done()
		for end := time.Now().Add(c.slowStop); time.Now().Before(end) && p.node.Load().agent.Status().Live; {
			time.Sleep(100 * time.Millisecond)
		}
		return nil
	})
}

// The former leader still has pooled connections to the servers that have restarted since.
func TestLeadershipReturnsAfterRestarts(t *testing.T) {
	t.Parallel()
	machine.SkipUnlessIntegration(t)
	back := nextEvent{"transfer back", func(s *succession) {
		s.awaitLeader(s.hosts[0])
		for _, h := range s.hosts[1:4] {
			s.stopHost(h)
			h.stopped.Store(false)
			time.Sleep(2 * defaultTTL)
		}
		if _, err := s.hosts[0].running().TransferLeadership(s.ctx, s.first.name); err != nil {
			s.fail("the transfer returned %v", err)
		}
	}}
	successionCell{servers: 5, event: back}.judge(t)
}
