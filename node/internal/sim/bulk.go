package sim

import (
	"fmt"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// bulkPlan starts replica sets faster than the hosts can run them (F3).
type bulkPlan struct {
	Sets int
	// Cost is how long each start keeps its host from reading frames. Further starts add to that backlog.
	Cost int64
	// Delay is a backlog that never ends.
	Delay int64
}

const (
	bulkReplicas = 6
	bulkInterval = 50 * millisecond
)

// operateBulk starts the sets without waiting for the answers, which are due before the faults end.
func (w *World) operateBulk() {
	started := 0
	for i := range w.plan.Bulk.Sets {
		spec, err := sup.Spec{
			Name: sup.Name(fmt.Sprint("bulk", i)), Selector: sup.RoundRobin,
			Children: []sup.ChildSpec{{ID: "w", Behavior: behaviorGo, Count: new(bulkReplicas)}},
		}.Prepared()
		if err != nil {
			panic(err)
		}
		request := newRequest(w.people[0], fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: spec}}, func(r fsm.Result, _ int64) {
			if r.Problem == nil {
				started++
			}
		})
		w.after(int64(i)*bulkInterval, tagClient, request.send)
	}
	w.when(func() bool { return w.calm }, func() {
		if started < w.plan.Bulk.Sets {
			w.fail("F3", "only %d of %d replica sets have started", started, w.plan.Bulk.Sets)
		}
	})
}

// chargeStart adds the cost of a start to the backlog of an agent.
func (a *agentDriver) chargeStart() {
	w := a.p.h.w
	a.busyUntil = max(a.busyUntil, w.now) + w.plan.Bulk.Cost
}

// backlog returns how long a frame to the agent waits.
func (a *agentDriver) backlog() int64 {
	w := a.p.h.w
	return max(w.plan.Bulk.Delay, a.busyUntil-w.now)
}
