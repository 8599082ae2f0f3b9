package sim

import (
	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

const zonedSupervisor sup.Name = "zoned"

const (
	zonedReplicas = 12
	lostZone      = "b"
)

// operateZone starts a replica set that only the hosts of one zone can run, and then cuts that zone off again and again.
func (w *World) operateZone() {
	web := sup.ChildSpec{
		ID: "web", Count: new(zonedReplicas), Behavior: behaviorCommand, Require: map[string]string{zone: lostZone},
		Args: sup.Args(sup.ExecArgs{Command: "/web"}),
	}
	spec, err := sup.Spec{Name: zonedSupervisor, Intensity: new(sup.DefaultIntensity), Selector: sup.SpreadReplicas, Children: []sup.ChildSpec{web}}.Prepared()
	if err != nil {
		panic(err)
	}
	w.operate(fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: spec}}, w.cutZoneOff)
}

// cutZoneOff isolates the hosts of the zone until their sessions have ended. They return within a third of a lease,
// and must then share the replicas evenly (S59a). In some outages, one host stays away, and the others must not wait
// for it much longer than a lease.
func (w *World) cutZoneOff() {
	ttl := w.raft.lease().TTL
	outage, patience, absence := 3*ttl, 2*ttl, 3*ttl
	if w.now+outage+absence >= w.plan.Until {
		return
	}
	var returning []*host
	hasLatecomer := w.percent(30)
	for _, h := range w.hosts {
		switch {
		case h.zone() != lostZone:
		case hasLatecomer:
			hasLatecomer = false
			w.isolate(h, outage+absence)
		default:
			returning = append(returning, h)
			w.isolate(h, outage+w.upTo(ttl/3))
		}
	}
	w.after(outage+patience, tagWatch, func() {
		w.stats.Rollouts++
		for _, h := range returning {
			if got, want := h.replicasOf(zonedSupervisor), zonedReplicas/len(returning); got != want {
				w.fail("S59a", "%s runs %d replicas after %d hosts have returned together, want %d", h.name, got, len(returning), want)
			}
		}
	})
	w.after(outage+absence+ttl, tagFault, w.cutZoneOff)
}

// replicasOf counts the processes of a supervisor's children on the host.
func (h *host) replicasOf(name sup.Name) (n int) {
	for _, l := range h.lives {
		if l.key.Supervisor == name {
			n++
		}
	}
	return n
}
