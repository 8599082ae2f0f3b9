package node

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"
)

// A scenario decides which faults accompany the operator's work, and what must hold meanwhile.
type scenario struct {
	name  string
	run   func(*whole)
	storm bool // it uses the short lease and the random delays of TestRandomFaults instead of the defaults
}

var scenarios = []scenario{
	{name: "planned changes", run: (*whole).plannedChanges},
	{name: "single fault", run: func(w *whole) { w.singleFault(pick(w.randomCluster, w.operations...)) }},
	{name: "storm", run: (*whole).storm, storm: true},
	{name: "fault during a join", run: func(w *whole) { w.singleFault((*whole).addServer) }},
	{name: "lasting faults", run: (*whole).lastingFaults},
}

// A hostFault lasts until repair.
type hostFault string

const (
	hostKilled   hostFault = "kill"
	hostPowerCut hostFault = "power cut"
	hostIsolated hostFault = "isolate"
	diskHangs    hostFault = "hung disk"
)

var hostFaults = []hostFault{hostKilled, hostPowerCut, hostIsolated, diskHangs, diskHangs}

func (c *randomCluster) breakHost(h *host, fault hostFault) {
	c.note("FAULT %s: %s (leads: %t)", fault, h.name, h == c.leader())
	h.stopped.Store(true)
	switch p := h.process.Load(); fault {
	case hostKilled:
		p.crash()
	case hostPowerCut:
		c.isolate(h)
		p.reboots.Store(true)
		p.crash()
	case hostIsolated:
		c.isolate(h)
	case diskHangs:
		h.hung.Store(true)
	}
}

func (c *randomCluster) repair(h *host) {
	c.note("REPAIR %s", h.name)
	c.net.Heal()
	h.hung.Store(false)
	h.stopped.Store(false)
}

// keepingLeases calls f, and fails if a node other than faulty loses its lease meanwhile.
func (c *randomCluster) keepingLeases(faulty *host, f func()) {
	before := c.leaseHolders()
	f()
	for _, h := range c.except(faulty) {
		n := h.running()
		if lapses, held := before[n]; held && !n.life.IsClosing() && uint64(n.agent.Status().Lapses) != lapses {
			c.fail("%s lost its lease without a fault of its own", h.name)
		}
	}
}

// plannedChanges injects no fault, so no lease may end and no request may fail.
func (w *whole) plannedChanges() {
	w.faultless.Store(true)
	for range 4 {
		w.keepingLeases(nil, func() {
			w.underLoad(func() { pick(w.randomCluster, slices.Concat(w.operations, downtimes)...)(w) })
			w.awaitHealth()
		})
	}
}

// singleFault breaks one host in the middle of an operation. No other node may lose its lease.
func (w *whole) singleFault(operate operation) {
	c := w.randomCluster
	h := cmp.Or(pick(c, w.leader(), nil), pick(c, w.hosts...))
	w.flaky.Store(w.chance(0.4))
	w.keepingLeases(h, func() {
		w.underLoad(func() {
			var operator sync.WaitGroup
			defer operator.Wait()
			operator.Go(func() { operate(w) })
			time.Sleep(w.upTo(pick(c, 20*time.Millisecond, 300*time.Millisecond)))
			w.breakHost(h, pick(c, w.hostFaults...))
			time.Sleep(w.upTo(3 * w.ttl))
			if w.chance(0.5) {
				w.compactLogs()
			}
			w.flaky.Store(false)
			w.repair(h)
		})
		w.awaitHealth()
	})
}

// storm overlaps faults and operations. It demands only safety, and recovery afterwards.
func (w *whole) storm() {
	c := w.randomCluster
	w.underLoad(func() {
		var operators sync.WaitGroup
		defer operators.Wait()
		w.flaky.Store(w.chance(0.4))
		w.stormy.Store(true)
		for end := time.Now().Add(stormLength / 2); time.Now().Before(end) && !w.failed(); {
			operators.Go(func() { pick(c, w.operations...)(w) })
			time.Sleep(w.upTo(30 * time.Millisecond))
			w.injectFault()
			if slices.Contains(w.hostFaults, diskHangs) && w.chance(0.1) {
				pick(c, w.hosts...).stall.Store(int64(w.upTo(3 * w.ttl)))
			}
			time.Sleep(w.upTo(3 * w.faultGap))
		}
		if w.chance(0.2) {
			w.note("%s", allKilled)
			for _, h := range w.hosts {
				h.process.Load().crash()
			}
		}
		w.stormy.Store(false)
		w.flaky.Store(false)
		w.net.Heal()
	})
}

// lastingFaults breaks each server in turn, and judges the service of all other nodes before it repairs the server.
// Exempt are joins, which need all voters (B3), and the clients and children of that server, unless only its disk hangs.
func (w *whole) lastingFaults() {
	c := w.randomCluster
	for _, h := range w.serverHosts() {
		fault, removed := pick(c, w.hostFaults...), w.chance(0.25)
		w.keepingLeases(h, func() {
			w.breakHost(h, fault)
			time.Sleep(2 * w.ttl) // for an election, the server's lease and its fencing
			if fault == diskHangs {
				w.expectService(w.hosts)
			} else {
				w.expectService(w.except(h))
			}
			if removed {
				w.expectServed("its removal", pick(c, w.except(h)...), func(ctx context.Context, p *process) error {
					return p.node.Load().RemoveServer(ctx, h.name)
				})
			}
		})
		wiped := !removed && fault == hostPowerCut && w.chance(0.5)
		h.wiped.Store(wiped)
		w.repair(h)
		switch {
		case removed:
			w.eventually("add", func(ctx context.Context, n *Node) error { return failureOnly(n.AddServer(ctx, h.name)) })
		case wiped:
			w.replace(h)
		}
		w.awaitHealth()
	}
}

// expectService uses every workload through each of the hosts, and makes one change. Bursts come last: on slow disks,
// those of seven hosts keep the accounts busy for longer than a request may take, even without any fault.
func (w *whole) expectService(hosts []*host) {
	w.expectWorkloads(hosts, func(load workload) bool { return !load.isBurst })
	c := w.randomCluster
	drain := func(ctx context.Context, p *process) error { return w.drainNode(ctx, p, pick(c, hosts...)) }
	w.expectServed("a change", pick(c, hosts...), pick(c, w.applyNext, w.applyAndRollBack, drain, transferWithRetries))
	w.expectWorkloads(hosts, func(load workload) bool { return load.isBurst })
	w.note("%s", servedWithoutOne) // the history ends at a failure
}

// expectWorkloads uses the selected workloads through all the hosts at once.
func (w *whole) expectWorkloads(hosts []*host, selected func(workload) bool) {
	var clients sync.WaitGroup
	defer clients.Wait()
	for _, h := range hosts {
		for _, load := range w.workloads {
			if selected(load) {
				clients.Go(func() { w.expectServed(load.name, h, load.use) })
			}
		}
	}
}

// expectServed makes a request through h. It may have to wait for one check of its server and one timeout.
func (w *whole) expectServed(what string, h *host, request func(context.Context, *process) error) {
	if w.failed() {
		return // the node may not be running
	}
	bound := w.ttl + staleReadTimeout
	ctx, cancel := context.WithTimeout(w.ctx, bound)
	defer cancel()
	if err := request(ctx, h.process.Load()); err != nil {
		w.fail("with one faulty server, %s does not serve %s within %s: %v", h.name, what, bound, err)
	}
}
