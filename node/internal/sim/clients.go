package sim

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/leader"
	sup "github.com/supnode/supnode/supervisor"
)

// client sends requests and retries them across leaders. It owns its supervisors, so its last
// response about a child is authoritative.
type client struct {
	w    *World
	i    int
	sups []*clientSupervisor
	made int // supervisors so far
	keys int
	open int // requests
}

// clientSupervisor is a supervisor as its client knows it.
type clientSupervisor struct {
	name     sup.Name
	spec     sup.Spec
	kids     []*clientChild
	made     int
	busy     bool // a request about the supervisor itself is open
	limit    int  // the smallest max_restarts that it had
	over     bool // its stop was requested, or it stopped on its own
	finished bool // and that was acknowledged
	changing bool // a manifest is applied to it
	w        *World
	starts   int    // outstanding starts from its template
	changed  uint64 // the newest index when the newest change was answered; 0 = never changed
}

// clientChild is a child as its client knows it.
type clientChild struct {
	f      *clientSupervisor
	key    sup.Key
	spec   sup.ChildSpec
	busy   bool // a start or restart is outstanding
	ending bool // a termination is outstanding
	doomed bool // a termination was ever requested
	place  place
	args   []json.RawMessage // its arguments
	hands  int               // outstanding restarts and terminations
	handed uint64            // the newest index at the last response; earlier runs may have been stopped manually
	belief expectedState
}

// expectedState is the state of a child that a client can rely on.
type expectedState uint8

const (
	unknown expectedState = iota // the response is outstanding, or a restore undid it
	present
	absent
)

func newClient(w *World, i int) *client {
	c := &client{w: w, i: i}
	c.later()
	return c
}

func (c *client) later() {
	c.w.after(c.w.between(20*millisecond, 400*millisecond), tagClient, func() {
		if c.w.calm {
			return
		}
		if c.open < 3 {
			c.act()
		}
		c.later()
	})
}

// act sends a random request.
func (c *client) act() {
	w := c.w
	if w.odds(w.plan.Rules.Reads) {
		newRequest(c, fsm.Command{}, nil).send()
		return
	}
	var live []*clientSupervisor
	for _, f := range c.sups {
		if !f.over && !f.busy {
			live = append(live, f)
		}
	}
	if len(live) == 0 || len(live) < 2 && w.percent(10) {
		if len(c.sups) < 6 {
			c.startSupervisor()
		}
		return
	}
	f := pick(w, live)
	if w.odds(w.plan.Rules.Changes) && f.idle() {
		c.change(f)
		return
	}
	var free []*clientChild
	for _, k := range f.kids {
		if !k.busy && !k.ending && k.belief == present {
			free = append(free, k)
		}
	}
	switch n := w.rng.IntN(100); {
	case n < 3:
		c.stopSupervisor(f)
	case n < 12:
		newRequest(c, fsm.Command{}, nil).send()
	case n < 45 && f.made < 12 || len(free) == 0:
		if f.made < 12 {
			c.startChild(f)
		}
	case n < 65:
		c.terminate(pick(w, free))
	case n < 75:
		c.terminate(pick(w, f.kids)) // perhaps while it starts or restarts (S32)
	default:
		c.restart(pick(w, free))
	}
}

// childSpec draws a child.
func (c *client) childSpec(f *clientSupervisor) *clientChild {
	w := c.w
	f.made++
	timeout, init := sup.Duration(w.between(20, 400)*millisecond), sup.Duration(5*second)
	switch n := w.rng.IntN(100); {
	case n < 20:
		timeout = 0
	case n < 25:
		timeout = sup.Infinity
	}
	spec := sup.ChildSpec{
		ID: sup.ChildID(fmt.Sprintf("c%d", f.made)), Behavior: behaviorCommand, Restart: sup.Permanent,
		ShutdownTimeout: &timeout, InitTimeout: &init,
	}
	if w.percent(w.plan.GoShare) {
		spec.Behavior = behaviorGo
	}
	switch {
	case w.percent(10):
		spec.Restart = sup.Transient
	case w.percent(10):
		spec.Restart = sup.Temporary
	}
	if w.percent(10) {
		spec.Selector = sup.OnNode(pick(w, w.hosts).name)
	}
	w.randomizeChild(f, &spec)
	return &clientChild{f: f, key: sup.Key{Supervisor: f.name, Child: spec.ID}, spec: spec}
}

func (c *client) startSupervisor() {
	w := c.w
	c.made++
	f := &clientSupervisor{w: w, name: sup.Name(fmt.Sprintf("s%d_%d", c.i, c.made)), busy: true, limit: 1_000_000}
	if w.percent(15) {
		f.limit = w.rng.IntN(4)
	}
	f.spec = sup.Spec{Name: f.name, Strategy: sup.OneForOne, AutoShutdown: sup.NeverShutdown,
		Selector:  pick(w, []*sup.Selector{sup.LocalFirst, sup.RoundRobin, sup.LeastLoaded, sup.Random}),
		Intensity: &sup.Intensity{MaxRestarts: f.limit, Within: sup.Duration(5 * second)}}
	w.randomizeSupervisor(f)
	initial := w.rng.IntN(5)
	if f.simple() {
		c.template(f)
		initial = 0
	}
	for i := range initial {
		k := c.childSpec(f)
		k.busy, k.place = true, place{known: true, nth: i}
		f.kids = append(f.kids, k)
		f.spec.Children = append(f.spec.Children, k.spec)
	}
	c.sups = append(c.sups, f)
	w.ledger.families[f.name] = f
	kids := append([]*clientChild(nil), f.kids...)
	newRequest(c, fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: f.spec, Home: pick(w, w.hosts).name}}, func(r fsm.Result, at int64) {
		f.busy = false
		for _, k := range kids {
			k.busy = false
		}
		if r.Problem != nil {
			f.over, f.finished = true, true
			w.ledger.refusedSupervisor(f, kids, r.Problem)
			return
		}
		w.ledger.startedSupervisor(f, kids, r.Outcome)
	}).send()
}

func (c *client) startChild(f *clientSupervisor) {
	if f.simple() {
		c.startFromTemplate(f)
		return
	}
	k := c.childSpec(f)
	k.busy = true
	f.kids = append(f.kids, k)
	ask := newRequest(c, fsm.Command{StartChild: &fsm.StartChild{Supervisor: f.name, Spec: &k.spec}}, func(r fsm.Result, at int64) {
		k.busy = false
		if r.Problem != nil {
			c.w.ledger.refusedChild(k, r.Problem)
			return
		}
		c.w.ledger.startedChild(k, r.Outcome)
	})
	c.w.ledger.starts[ask.key] = k
	ask.send()
}

func (c *client) terminate(k *clientChild) {
	if k.ending {
		return
	}
	k.ending, k.doomed, k.belief = true, true, unknown
	k.hands++
	newRequest(c, fsm.Command{TerminateChild: &fsm.TerminateChild{Key: k.key}}, func(r fsm.Result, at int64) {
		k.ending = false
		k.answered()
		c.w.ledger.terminated(k, r)
	}).send()
}

func (c *client) restart(k *clientChild) {
	k.busy = true
	k.hands++
	newRequest(c, fsm.Command{RestartChild: &fsm.RestartChild{Key: k.key}}, func(r fsm.Result, at int64) {
		k.busy = false
		k.answered()
		c.w.ledger.restarted(k, r)
	}).send()
}

func (c *client) stopSupervisor(f *clientSupervisor) {
	f.busy, f.over = true, true
	newRequest(c, fsm.Command{StopSupervisor: &fsm.StopSupervisor{Name: f.name}}, func(r fsm.Result, at int64) {
		f.busy, f.finished = false, true
		c.w.ledger.stoppedSupervisor(f, r)
	}).send()
}

// clientRequest is an outstanding request. All its retries use one key.
type clientRequest struct {
	c     *client
	key   string
	cmd   fsm.Command
	then  func(r fsm.Result, at int64)
	done  bool
	try   int
	since int64  // first sent
	floor uint64 // for a read: the newest index acknowledged to any client when it began
	epoch int
	reads bool
}

// newRequest creates a request. Without a result callback it is a linearizable read (R1).
func newRequest(c *client, cmd fsm.Command, then func(r fsm.Result, at int64)) *clientRequest {
	w := c.w
	k := &clientRequest{c: c, cmd: cmd, then: then, since: w.now, reads: then == nil}
	if k.reads {
		k.floor, k.epoch = w.ledger.ackedIndex, w.raft.epoch
	} else {
		c.keys++
		c.open++
		w.asks = append(w.asks, k)
		k.key = fmt.Sprintf("k%d_%d", c.i, c.keys)
		sum := sha256.Sum256([]byte(k.key)) // a key is never used for something else
		k.cmd.Request = &fsm.Request{Key: k.key, Hash: sum[:], Own: w.percent(50)}
	}
	return k
}

// send sends the request to the presumed leader and retries after a timeout.
func (k *clientRequest) send() {
	w := k.c.w
	if k.done {
		return
	}
	k.try++
	mine := k.try
	w.after(w.between(300*millisecond, 2*second), tagClient, func() {
		if !k.done && k.try == mine {
			k.send()
		}
	})
	l := w.leaderHint()
	if l == nil {
		return
	}
	for _, h := range w.hosts {
		if k.reads && h.proc != nil && h.proc.lead != nil && h.proc.lead.shell != nil && w.odds(w.plan.Rules.Reads) {
			l = h.proc.lead
		}
	}
	l.p.post(w.net.delay(), tagClient, sourceClient, func() {
		if l.over || l.shell == nil {
			k.lost()
			return
		}
		if !k.reads {
			k.submit(l)
			return
		}
		id := w.id()
		l.asks[id] = k
		committed := l.committedCommand()
		if k.epoch == w.raft.epoch && k.try == 1 { // a follower may have shown it already
			k.floor = max(k.floor, committed)
		}
		l.event(leader.ReadAsked{ID: id, Committed: committed})
	})
}

// submit sends a leader the command, or the next part of its manifest (F1).
func (k *clientRequest) submit(l *leadership) {
	w, c := k.c.w, k.cmd
	if w.plan.Most > 0 && l.p.rep.state.Version() >= 2 {
		if large := leader.Split(c, w.plan.Most); large != nil {
			c = large.Next(l.p.rep.state)
		}
	}
	id := w.id()
	l.asks[id] = k
	if c.Stage != nil {
		l.parts[id] = true
		w.stats.Parts++
	}
	l.event(leader.Asked{ID: id, Command: c})
}

// lost handles an attempt with an unknown outcome.
func (k *clientRequest) lost() {
	k.try++
	mine := k.try
	w := k.c.w
	w.after(w.between(10*millisecond, 200*millisecond), tagClient, func() {
		if !k.done && k.try == mine {
			k.send()
		}
	})
}

// answer delivers the outcome to the client, after which it counts as acknowledged.
func (k *clientRequest) answer(r fsm.Result) {
	w := k.c.w
	if k.done {
		return
	}
	if r.Status == fsm.Stale || r.Problem != nil && (r.Problem.Code == sup.CodeBusy || r.Problem.Code == sup.CodeNoLeader) {
		k.lost()
		return
	}
	k.done = true
	k.c.open--
	w.stats.Acked++
	if w.tracing() {
		w.tracef("client: %s %s -> %s", k.key, show(k.cmd), show(r))
	}
	if r.Outcome != nil {
		w.ledger.ackedIndex = max(w.ledger.ackedIndex, r.Outcome.Index)
	}
	k.then(r, k.since)
}

// read checks that a linearizable read includes everything acknowledged before it began.
func (k *clientRequest) read(index uint64) {
	w := k.c.w
	if k.done {
		return
	}
	k.done = true
	w.stats.Reads++
	if k.epoch == w.raft.epoch && index < k.floor {
		w.fail("R1", "a read saw index %d after index %d was acknowledged", index, k.floor)
	}
}
