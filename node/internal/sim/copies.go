package sim

import (
	"slices"

	"github.com/supnode/supnode/fsm"
)

// instance identifies the host's lock on its data directory until the next reboot (P5).
func (h *host) instance() uint64 {
	// The other two mutants pass a process off as its predecessor, which instances would mask.
	if slices.ContainsFunc([]string{"instance_ignores_boot", "new_process_resumes", "new_disk_is_the_former"}, h.w.mutant.is) {
		return 1
	}
	return uint64(h.i+1)<<32 | h.boots
}

// copyHost boots a clone of an agent's machine, which differs only in its address and its boot.
func (w *World) copyHost(original *host) bool {
	if original.disk.runs || original.gone || w.copied(original) {
		return false
	}
	h := newHost(w, len(w.hosts))
	h.name, h.uuid, h.gen, h.cluster, h.reads = original.name, original.uuid, original.gen, original.cluster, original.reads
	w.hosts = append(w.hosts, h)
	w.tracef("%s is copied to %s", h.name, h.addr)
	h.bootIn(w.upTo(300 * millisecond))
	return true
}

// copied reports whether another host has the identity of h.
func (w *World) copied(h *host) bool {
	return slices.ContainsFunc(w.hosts, func(o *host) bool { return o != h && !o.gone && o.uuid == h.uuid })
}

// forgetUnreachableOriginal exempts the keep commands of a host whose session has timed out if its copy gets the next
// one. The cluster cannot tell that from a reboot, which is a documented limit.
func (w *World) forgetUnreachableOriginal(r *fsm.Register) {
	if !w.timedOut[r.Node] {
		return
	}
	delete(w.timedOut, r.Node)
	for _, h := range w.hosts {
		if h.identity() == r.ID && h.instance() != r.Instance && w.copied(h) {
			for _, l := range h.lives {
				l.forgotten = l.forgotten || l.keep
			}
		}
	}
}

// discardCopy takes a host out of service because the cluster has refused it as a copy.
func (w *World) discardCopy(h *host) {
	if !w.copied(h) {
		w.fail("P5", "%s is refused as a copy, but no other host has its identity", h.name)
	}
	w.stats.CopiesRefused++
	h.kill(-1)
	h.gone = true
}
