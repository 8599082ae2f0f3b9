package sim

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/node/internal/leader"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// up reports whether the host's process runs and listens.
func (h *host) up() bool { return h.proc != nil && !h.proc.paused && h.proc.listening }

// empty replaces the host's data directory with an empty one.
func (h *host) empty() {
	w := h.w
	w.disks++
	h.uuid = fmt.Sprintf("00000000-0000-4000-8000-%012d", w.disks)
	was := h.disk
	h.emptied = w.now > 0
	h.gen, h.disk = 0, disk{id: raft.ServerID(string(h.name) + "/" + h.uuid)}
	if h.waits = true; w.mutant.is("emptied_disk_votes") && was.id != "" {
		h.disk.id, h.disk.runs, h.waits = was.id, was.runs, !was.runs
	}
}

// identity returns the ID of the host's data directory (B4).
func (h *host) identity() string {
	if h.w.mutant.is("new_disk_is_the_former") || h.w.mutant.is("emptied_disk_votes") {
		return string(h.name)
	}
	return h.uuid
}

// serve starts or stops Raft on the host, and completes a startup that was waiting for it (B1).
func (h *host) serve(in bool) {
	w, p := h.w, h.proc
	w.tracef("%s is a server: %t", h.name, in)
	h.disk.runs = in
	if !in {
		if p.lead != nil {
			p.lead.onDeposed()
		}
		if p.rep != nil {
			w.raft.leave(p.rep)
			p.rep = nil
		}
		return
	}
	h.disk.slow = w.now + w.upTo(second)
	p.rep = newReplica(p)
	if h.waits {
		h.waits = false
		p.begin()
		return
	}
	w.raft.join(p.rep)
}

// earlierFormat draws the format of an earlier program with which the current one works.
func (w *World) earlierFormat() int { return format.Oldest + w.rng.IntN(format.Version-format.Oldest) }

// level returns the format that the host's agent registers, on which both the leader and Apply base an upgrade.
func (h *host) level() uint64 {
	if h.w.mutant.is("upgraded_too_early") {
		return format.Version
	}
	return uint64(h.reads)
}

// install puts another version of the program on the host.
func (h *host) install(version int) {
	h.w.tracef("%s gets version %d", h.name, version)
	h.reads = version
	h.kill(h.w.between(100*millisecond, 500*millisecond))
}

// changeServers promotes an agent or demotes a server.
func (w *World) changeServers() bool {
	r := &w.raft
	l, h := r.changes(), pick(w, w.hosts)
	switch {
	case l == nil || r.joining() || h.gone || h.waits:
		return false
	case h.disk.runs && votes(r.conf, h.disk.id):
		return r.remove(l, h)
	}
	return r.admit(l, h)
}

// loseDisk destroys a server's disk, provided that a majority keep theirs and no membership change
// was interrupted. The host restarts empty, or a new host takes its name while the old one keeps
// running in isolation.
func (w *World) loseDisk(h *host) bool {
	r := &w.raft
	hasConfig := func(h *host) bool { return len(h.disk.conf) > 0 && len(r.conf) > 0 && &h.disk.conf[0] == &r.conf[0] }
	switch {
	case r.leads() == nil || r.joining() || h.gone || !votes(r.conf, h.disk.id) || slices.ContainsFunc(r.heard, func(h *host) bool { return h.disk.runs && !hasConfig(h) }):
		return false
	case !quorumOf(r.conf, func(id raft.ServerID) bool {
		return id != h.disk.id && slices.ContainsFunc(w.hosts, func(o *host) bool { return !o.gone && o.disk.id == id })
	}):
		return false
	}
	w.tracef("%s loses its disk", h.name)
	w.lastFault = w.now                                         // also if its process goes on in isolation
	if w.plan.Settings.FastFailover == "off" && w.percent(50) { // otherwise a refused dial would describe the machine that now has the address (P2)
		h.gone = true
		h = w.replacementHost(h)
	}
	h.kill(-1)
	h.empty()
	if w.plan.Mixed && w.percent(30) {
		h.reads = w.earlierFormat()
	}
	h.bootIn(w.between(100*millisecond, 2*second))
	return true
}

// replacementHost is a machine that takes the name and address of one that is gone.
func (w *World) replacementHost(previous *host) *host {
	h := newHost(w, len(w.hosts))
	h.name, h.addr, h.reads = previous.name, previous.addr, previous.reads
	w.hosts = append(w.hosts, h)
	return h
}

// replaceAndUpgrade replaces a server that has a new disk (B4), and raises the cluster version once all support
// it (E1). If the old version prevents the replacement, it upgrades the hosts one by one.
func (w *World) replaceAndUpgrade() {
	w.upgrade()
	l := w.raft.changes()
	if l == nil {
		if w.raft.leads() != nil && slices.ContainsFunc(w.hosts, func(h *host) bool { return h.waits && !h.gone }) {
			for _, h := range w.hosts {
				if h.reads < format.Version && h.proc != nil && !h.gone {
					h.install(format.Version)
					return
				}
			}
		}
		return
	}
	for _, h := range w.hosts {
		if h.waits && !h.gone && w.raft.admit(l, h) {
			return
		}
	}
}

// version returns the cluster's initial version, that of its data or else the newest that all initial servers support.
func (w *World) version() int {
	if w.plan.Mixed && w.plan.DataVersion > 0 {
		return w.plan.DataVersion
	}
	// A restarted leader may propose a Bootstrap before it has applied the stored one. The real one waits
	// for that, so a later Bootstrap must not bring a newer format into the log.
	least := cmp.Or(w.firstVersion, format.Version)
	for _, h := range w.hosts[:w.plan.Voters] {
		least = min(least, h.reads)
	}
	w.firstVersion = least
	return least
}

// upgrade raises the state's version.
func (w *World) upgrade() {
	l := w.raft.lastLeader
	if l == nil || l.deposed || l.over || l.shell == nil || l.upgrade != 0 || l.p.rep.state.Version() >= format.Version {
		return
	}
	var servers []sup.NodeName
	for _, s := range w.raft.conf {
		servers = append(servers, rpc.NodeOf(s.ID))
	}
	up := fsm.Upgrade{Version: format.Version}
	for _, h := range w.hosts {
		if h.waits && h.up() && h.reads >= up.Version && w.net.joined(l.p.h, h) {
			up.Emptied = append(up.Emptied, h.name)
		}
	}
	if l.p.rep.state.Upgradable(&up, servers...) == nil {
		l.upgrade = w.id()
		l.event(leader.Asked{ID: l.upgrade, Command: fsm.Command{Upgrade: &up}})
	}
}
