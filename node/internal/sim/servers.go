package sim

import (
	"slices"

	"github.com/hashicorp/raft"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/node/internal/consensus/voters"
	"github.com/supnode/supnode/node/internal/leader"
	"github.com/supnode/supnode/rpc"
)

// disk is a server's Raft storage. Commits are global, but elections follow Raft's rules, using
// each disk's log and configuration.
type disk struct {
	id     raft.ServerID // the node and its data_dir: an emptied one is another server (B0)
	runs   bool          // Raft is running on it
	epoch  int           // of the log
	has    int           // entries of it
	conf   []raft.Server // the newest configuration in them; nil = there is no log
	term   uint64        // the highest saved
	frozen int64         // true time until which writes block
	slow   int64         // true time until which it lags
}

// votesFor reports whether a candidate is a known voter with an up-to-date log.
func (d *disk) votesFor(c *disk) bool {
	older := c.epoch < d.epoch || c.epoch == d.epoch && c.has < d.has
	return !older && (d.conf == nil || votes(d.conf, c.id))
}

func votes(conf []raft.Server, id raft.ServerID) bool {
	return slices.ContainsFunc(conf, func(s raft.Server) bool { return s.ID == id && s.Suffrage == raft.Voter })
}

// lists reports whether a configuration has a server, with or without a vote.
func lists(conf []raft.Server, id raft.ServerID) bool {
	return slices.ContainsFunc(conf, func(s raft.Server) bool { return s.ID == id })
}

// quorumOf reports whether a majority of a configuration's voters satisfy a predicate.
func quorumOf(conf []raft.Server, so func(raft.ServerID) bool) bool {
	n, all := 0, 0
	for _, s := range conf {
		if s.Suffrage == raft.Voter {
			if all++; so(s.ID) {
				n++
			}
		}
	}
	return 2*n > all
}

// at returns the server with the given ID if the host can reach it (B0).
func (r *raftLog) at(from *host, id raft.ServerID) *host {
	for _, h := range r.w.hosts {
		if h.disk.id == id && h.disk.runs && h.up() && r.w.net.joined(from, h) {
			return h
		}
	}
	return nil
}

// tryBootstrap bootstraps once all initial servers are up (B1), and reports whether the cluster is
// bootstrapped.
func (r *raftLog) tryBootstrap() bool {
	founders := r.w.hosts[:r.w.plan.Voters]
	for _, h := range founders {
		if !h.up() || slices.ContainsFunc(founders, func(o *host) bool { return !r.w.net.joined(h, o) }) {
			return false
		}
	}
	for _, h := range founders {
		r.conf = append(r.conf, raft.Server{ID: h.disk.id, Address: raft.ServerAddress(h.disk.id)})
	}
	r.founders = r.conf
	for _, h := range founders {
		h.disk.conf = r.conf
	}
	return true
}

// stores reports whether a server would store a new entry now.
func (h *host) stores() bool { return h.disk.slow <= h.w.now && h.writes() }

// replicate replicates committed entries to all servers that the leader reaches.
func (r *raftLog) replicate(from *host) {
	for _, s := range r.conf {
		if h := r.at(from, s.ID); h != nil && h.stores() {
			h.disk.term = r.term
			h.disk.epoch, h.disk.has, h.disk.conf = r.epoch, len(r.entries), r.conf
		}
	}
}

// counted is the configuration by which a leader counts its majority (B2).
func (r *raftLog) counted(d *disk) []raft.Server {
	if r.w.mutant.is("file_counts") && d.conf != nil {
		return r.founders
	}
	return d.conf
}

// majority reports whether a process is running and connected to a majority of the servers.
func (r *raftLog) majority(p *process) bool {
	return p != nil && !p.dead && p.h.up() && p.h.disk.runs && quorumOf(r.counted(&p.h.disk), func(id raft.ServerID) bool { return r.at(p.h, id) != nil })
}

// commits reports whether a majority of the servers are reachable from a leader and not lagging.
func (r *raftLog) commits(p *process) bool {
	return r.majority(p) && p.h.writes() && quorumOf(r.counted(&p.h.disk), func(id raft.ServerID) bool {
		h := r.at(p.h, id)
		return h != nil && h.stores()
	})
}

// follows reports whether a server is in contact with a leader that has a majority. If so, it
// neither grants nor requests votes.
func (r *raftLog) follows(h *host) bool {
	c := r.lastLeader
	return c != nil && !c.deposed && r.good == r.w.now && lists(r.conf, h.disk.id) && r.w.net.joined(c.p.h, h)
}

// wins reports whether a majority of the servers that a process knows would elect it.
func (r *raftLog) wins(p *process) bool {
	if p == nil || p.dead || !p.h.up() || !p.h.disk.runs || !p.h.writes() || p.rep == nil || !votes(p.h.disk.conf, p.h.disk.id) {
		return false
	}
	return quorumOf(p.h.disk.conf, func(id raft.ServerID) bool {
		h := r.at(p.h, id)
		return h != nil && h.writes() && !r.follows(h) && h.disk.votesFor(&p.h.disk)
	})
}

// mayLead checks that a new leader has all acknowledged entries.
func (r *raftLog) mayLead(h *host) {
	if d := &h.disk; d.epoch < r.epoch || d.has < len(r.entries) {
		r.w.fail("I10", "%s (%s) is elected with %d entries of log %d; %d of log %d were acknowledged", h.name, d.id, d.has, d.epoch, len(r.entries), r.epoch)
	}
}

// leads returns the leader if it can make progress, or nil.
func (r *raftLog) leads() *leadership {
	l := r.lastLeader
	if l == nil || l.deposed || l.hangs || l.over || l.shell == nil || !r.commits(l.p) {
		return nil
	}
	return l
}

// changes returns the leader if it can change the membership, or nil.
func (r *raftLog) changes() *leadership {
	l := r.leads()
	if l == nil || l.p.rep.state.Version() < 2 {
		return nil
	}
	return l
}

// serverHealth returns the leader's view of the servers' health. A server that has only begun to lag is already
// unhealthy, because reconfigure commits at once, whereas Raft would wait for a majority of the new configuration.
func (r *raftLog) serverHealth(l *leadership, blind string) (all []voters.Found) {
	for _, s := range r.conf {
		is := voters.Found{Server: s}
		if h := r.at(l.p.h, s.ID); (h == nil || h.disk.has < len(r.entries) || !h.stores()) && !r.w.mutant.is(blind) {
			is.Not = "it is down, or lags"
		}
		all = append(all, is)
	}
	return all
}

// reconcileServers records the membership in the state, runs Raft on exactly those servers and advances joins
// (B3).
func (r *raftLog) reconcileServers() {
	l := r.changes()
	if l == nil {
		return
	}
	var list []fsm.Server
	for _, s := range r.conf {
		list = append(list, fsm.Server{Node: rpc.NodeOf(s.ID), ID: string(s.ID)[len(rpc.NodeOf(s.ID))+1:]})
	}
	if !slices.Equal(l.p.rep.state.Servers(), list) { // a new disk joins only after the state records it
		l.operate(fsm.Command{Servers: &fsm.Servers{List: list}})
		return
	}
	for _, h := range r.w.hosts {
		in := lists(r.conf, h.disk.id)
		if in != h.disk.runs && (in || h.disk.epoch == r.epoch) && h.up() && r.w.net.joined(l.p.h, h) {
			h.serve(in)
		}
	}
	switch m, _ := voters.Next(r.serverHealth(l, "vote_at_once")); {
	case m.Vote != "":
		r.w.stats.Joins++
		conf := slices.Clone(r.conf)
		conf[slices.IndexFunc(conf, func(s raft.Server) bool { return s.ID == m.Vote })].Suffrage = raft.Voter
		r.reconfigure(l, conf)
	case m.Remove != "":
		r.reconfigure(l, r.without(m.Remove))
	}
}

func (r *raftLog) without(id raft.ServerID) []raft.Server {
	return slices.DeleteFunc(slices.Clone(r.conf), func(s raft.Server) bool { return s.ID == id })
}

// reconfigure changes the membership atomically. Package voters tests interrupted changes.
func (r *raftLog) reconfigure(l *leadership, conf []raft.Server) {
	w := r.w
	w.tracef("the servers are %v", conf)
	r.conf, l.p.h.disk.conf, r.heard = conf, conf, nil
	for _, s := range conf {
		if h := r.at(l.p.h, s.ID); h != nil {
			r.heard = append(r.heard, h)
		}
	}
	r.push(&proposal{})
	l.event(leader.ReadAsked{ID: w.id()}) // a barrier
	n, since, epoch := len(r.entries), w.now, r.epoch
	w.after(second, tagWatch, func() {
		if r.epoch == epoch && len(r.entries) == n && w.lastFault < since {
			w.fail("I11", "the log stalled without a fault after the servers changed to %v", conf)
		}
	})
}

// admit adds a host's current disk as a nonvoter (B3, B4).
func (r *raftLog) admit(l *leadership, h *host) bool {
	if lists(r.conf, h.disk.id) || !h.up() || !r.w.net.joined(l.p.h, h) {
		return false
	}
	if l.upgrade != 0 { // an upgrade excludes changes of the servers, as in membership.Manager.Exclusive
		return false
	}
	if h.reads < l.p.rep.state.Version() && !r.w.mutant.is("older_server_added") { // E2
		h.install(format.Version)
		return false
	}
	r.reconfigure(l, append(slices.Clone(r.conf), raft.Server{ID: h.disk.id, Address: raft.ServerAddress(h.disk.id), Suffrage: raft.Nonvoter}))
	return true
}

// remove removes a server if the quorum allows it (B6). A leader transfers leadership first.
func (r *raftLog) remove(l *leadership, h *host) bool {
	switch {
	case voters.MayRemove(r.serverHealth(l, "removed_though_needed"), h.disk.id) != "":
		return false
	case h == l.p.h:
		return r.electAny(l.p)
	}
	r.reconfigure(l, r.without(h.disk.id))
	return true
}

// joining reports whether a membership change is in progress.
func (r *raftLog) joining() bool {
	return slices.ContainsFunc(r.conf, func(s raft.Server) bool { return voters.Joins(r.conf, s) })
}
