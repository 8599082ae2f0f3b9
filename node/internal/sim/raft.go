package sim

import (
	"bytes"

	"github.com/hashicorp/raft"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

// raftLog models Raft's guarantees: one leader per term, an append-only log and majority commits.
// Followers can lag, a deposed leader may not know it, and its last proposals may or may not
// commit.
type raftLog struct {
	w               *World
	epoch           int // of the log: +1 at every restore from a backup
	index           uint64
	entries         []logEntry // committed, since the newest restore
	snaps           []backup   // of every epoch, oldest first; the last may be one of this epoch's
	term            uint64
	lastLeader      *leadership // the last leader that had a majority
	tails           [][]*proposal
	reps            []*replica
	good            int64 // true time at which that leader last had a majority
	electionTimeout int64 // how long until the next election
	hashes          map[int]uint64
	seen            int       // entries that some replica has applied
	current         fsm.Lease // as of the newest committed settings

	conf, founders []raft.Server // Raft's current and initial configurations; nil before the bootstrap
	heard          []*host       // the servers that were available at the last change
}

// logEntry is committed.
type logEntry struct {
	index uint64
	data  []byte // nil: Raft's own
	by    *proposal
	term  uint64 // in which it was appended
}

// proposal is an entry in a leader's log that is not known to be committed.
type proposal struct {
	data   []byte
	by     *leadership
	number uint64 // the leader machine's
	ready  int64  // true time at which a majority has it, if there is one
	term   uint64 // in which Raft appended it
}

// backup is a real snapshot of the state.
type backup struct {
	epoch, pos int
	index      uint64
	gen        uint64
	data       []byte
}

// maxTails bounds the uncommitted ends of the log that lost elections leave behind.
const maxTails = 3

func (r *raftLog) begin(w *World) {
	r.w, r.hashes, r.current = w, map[int]uint64{}, w.plan.Settings.Lease()
	r.electionTimeout = 150 * millisecond
	w.every(20*millisecond, tagRaft, func() bool { r.watch(); return true })
	w.every(250*millisecond, tagRaft, func() bool { r.reconcileServers(); return true })
	w.every(500*millisecond, tagClient, func() bool { w.replaceAndUpgrade(); return true })
}

// lease returns the current lease timing.
func (r *raftLog) lease() fsm.Lease {
	if r.current.TTL == 0 {
		return r.w.plan.Settings.Lease()
	}
	return r.current
}

// watch simulates the election timeout of all servers.
func (r *raftLog) watch() {
	w := r.w
	if r.conf == nil && !r.tryBootstrap() {
		return
	}
	if r.lastLeader != nil && !r.lastLeader.deposed && r.majority(r.lastLeader.p) {
		r.good = w.now
		r.replicate(r.lastLeader.p.h)
		r.leaveFrozenDisk(r.lastLeader)
		for _, h := range w.hosts { // a server that has lost contact with the leader requests votes
			if h.disk.runs && !r.follows(h) && r.wins(h.proc) {
				r.elect(h.proc)
				return
			}
		}
		return
	}
	if r.lastLeader != nil && !r.lastLeader.deposed && !r.lastLeader.p.dead && w.now-r.good > r.lease().RaftTimeout() {
		r.depose(r.lastLeader)
	}
	// Raft waits for its timeout, but servers that detect the leader's death often elect sooner.
	hastened := r.lastLeader != nil && !r.lastLeader.deposed && r.lastLeader.p.dead && w.percent(20)
	if w.now-r.good < r.electionTimeout && !hastened {
		return
	}
	if r.electAny(nil) {
		r.good = w.now
	}
	r.electionTimeout = w.between(r.lease().RaftTimeout(), r.lease().Election())
}

// electAny elects any eligible process other than not.
func (r *raftLog) electAny(not *process) bool {
	var can []*process
	for _, h := range r.w.hosts {
		if h.proc != not && r.wins(h.proc) {
			can = append(can, h.proc)
		}
	}
	if len(can) == 0 {
		return false
	}
	r.elect(pick(r.w, can))
	return true
}

// electTo hands leadership to a process, if it can lead.
func (r *raftLog) electTo(name sup.NodeName) {
	for _, h := range r.w.hosts {
		if h.name == name && r.wins(h.proc) {
			r.elect(h.proc)
			return
		}
	}
}

// depose ends a leadership in Raft. Its process finds out later.
func (r *raftLog) depose(l *leadership) {
	if l.deposed {
		return
	}
	l.deposed = true
	if len(l.tail) > 0 {
		r.tails = append(r.tails, l.tail)
		if len(r.tails) > maxTails {
			r.tails = r.tails[1:]
		}
		l.tail = nil
	}
	w := r.w
	if !l.p.dead {
		l.p.post(w.upTo(w.plan.Belief), tagRaft, sourceRaft, l.onDeposed)
	}
}

// elect makes a process the leader of a new term. It may inherit a previous leader's uncommitted
// entries.
func (r *raftLog) elect(p *process) {
	w := r.w
	if r.lastLeader != nil {
		r.depose(r.lastLeader)
	}
	if p.former != nil {
		p.former.onDeposed()
	}
	if p.former = p.lead; p.former != nil { // its driver may go on for a moment
		p.post(w.upTo(min(w.plan.Belief, 100*millisecond)), tagRaft, sourceRaft, p.former.onDeposed)
	}
	r.mayLead(p.h)
	r.term++
	r.saveTerm(p.h)
	w.stats.Elections++
	l := &leadership{w: w, p: p, term: r.term, epoch: r.epoch, frozenAt: w.now}
	if n := len(r.tails); n > 0 && w.percent(80) {
		if t := r.tails[w.rng.IntN(n)]; len(t) > 0 {
			l.tail = append(l.tail, t[:w.rng.IntN(len(t)+1)]...)
		}
	}
	w.tracef("%s is elected for term %d, inherits %d", p.h.name, l.term, len(l.tail))
	for _, q := range l.tail {
		q.ready = w.now
	}
	p.lead, r.lastLeader, r.good = l, l, w.now
	r.append(l, &proposal{by: l})
	p.post(w.upTo(5*millisecond), tagRaft, sourceRaft, l.begin)
}

// append adds a proposal to a leader's log. A deposed leader's proposals are not replicated.
func (r *raftLog) append(l *leadership, p *proposal) {
	if l == l.p.former && l.p.lead != nil { // Raft leads again, unknown to the driver
		l = l.p.lead
	}
	if l.deposed || l.p.dead {
		return
	}
	w := r.w
	p.term = l.term
	p.ready = w.now + w.between(500*microsecond, w.plan.Commit)
	if w.percent(w.plan.Spike) {
		p.ready += w.upTo(50 * millisecond)
	}
	l.tail = append(l.tail, p)
	w.at(p.ready, tagRaft, func() { r.pump(l) })
}

// hang blocks the leader's disk permanently. Heartbeats continue, so the leader must transfer
// leadership itself (L6).
func (r *raftLog) hang() bool {
	l := r.lastLeader
	if l == nil || l.deposed || l.hangs || l.p.dead || quorumOf(r.conf, func(id raft.ServerID) bool { return id == l.p.h.disk.id }) { // a single server can only wait
		return false
	}
	r.w.tracef("the disk of %s hangs", l.p.h.name)
	l.hangs, r.w.lastFault = true, r.w.now
	if !r.w.mutant.is("hung_leader_stays") {
		r.transferLeadership(l)
	}
	return true
}

// transferLeadership retries a leadership transfer from a leader with a hung disk until it succeeds.
func (r *raftLog) transferLeadership(l *leadership) {
	half := r.lease().Stall() / 2
	r.w.after(r.w.between(half, half*5/4), tagRaft, func() {
		if !l.deposed && !l.p.dead && (l.p.paused || !r.electAny(l.p)) {
			r.transferLeadership(l)
		}
	})
}

// pump commits the entries that a majority has stored.
func (r *raftLog) pump(l *leadership) {
	if l != r.lastLeader || l.deposed || l.hangs || l.p.dead || len(l.tail) == 0 {
		return
	}
	w := r.w
	if !r.commits(l.p) {
		w.after(10*millisecond, tagRaft, func() { r.pump(l) })
		return
	}
	for len(l.tail) > 0 && l.tail[0].ready <= w.now {
		p := l.tail[0]
		l.tail = l.tail[1:]
		r.commit(p)
	}
}

// commit commits a proposal and discards conflicting uncommitted entries.
func (r *raftLog) commit(p *proposal) {
	w := r.w
	var keep [][]*proposal
	for _, t := range r.tails {
		if len(t) > 1 && t[0] == p {
			keep = append(keep, t[1:])
		}
	}
	r.tails = keep
	r.push(p)
	if (w.percent(w.plan.AtCommit) || w.losesLeaderAt(p.data)) && !w.calm {
		w.stats.Faults[faultElect]++
		w.after(w.upTo(3*millisecond), tagFault, func() { r.electAny(nil) })
	}
}

func (r *raftLog) push(p *proposal) {
	r.index++
	if r.w.percent(2) {
		r.index += uint64(r.w.rng.IntN(5))
	}
	r.entries = append(r.entries, logEntry{r.index, p.data, p, p.term})
	r.w.stats.Commits++
	if r.lastLeader != nil {
		r.replicate(r.lastLeader.p.h)
	}
	for _, rep := range r.reps {
		r.catchUp(rep)
	}
}

// restore replaces the state of all servers by an old backup; the first entry then raises the generation.
func (r *raftLog) restore(b backup) {
	w := r.w
	w.tracef("restore of epoch %d index %d", b.epoch, b.index)
	w.stats.Restores++
	if r.lastLeader != nil {
		r.depose(r.lastLeader)
	}
	restart := w.percent(50)
	for _, h := range w.hosts {
		if p := h.proc; h.disk.runs && p != nil && (restart || p.paused || len(p.backlog) > 0) {
			h.kill(w.between(100*millisecond, 600*millisecond))
		} else if h.disk.runs && p != nil && p.lead != nil {
			p.lead.onDeposed()
		}
		if p := h.proc; p != nil && p.former != nil {
			p.former.onDeposed()
		}
	}
	index := r.index
	if w.percent(50) || index < b.index {
		index = b.index + w.rng.Uint64N(50)
	}
	st, err := stateOptions.Restore(bytes.NewReader(b.data))
	if err != nil {
		w.fail("snapshot", "restore: %v", err)
	}
	r.restartLog(b, index, st)
	for _, rep := range r.reps {
		rep.load(r.snaps[len(r.snaps)-1])
	}
	if !w.mutant.is("restore_without_bump") {
		r.push(&proposal{data: w.encode(fsm.Entry{Commands: []fsm.Command{{Bump: &fsm.Bump{Gen: b.gen + 1}}}}, st.Version())})
	}
	for _, h := range w.hosts {
		if h.disk.runs {
			h.disk.epoch, h.disk.has = r.epoch, len(r.entries)
		}
	}
}

// encode puts an entry into its envelope, for a state of that version (E1).
func (w *World) encode(e fsm.Entry, version int) []byte {
	if w.mutant.is("version_of_the_program") {
		version = format.Version
	}
	b, err := fsm.Encode(e, version)
	if err != nil {
		w.fail("codec", "%v", err)
	}
	return b
}
