package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/internal/datadir/store"
)

// violation names a broken property.
type violation string

const (
	twoLeaders       violation = "two leaders in one term"
	termFell         violation = "a term fell"
	logsDiffer       violation = "logs differ"
	foreignEntry     violation = "a leader sent an entry of a later term"
	committedLost    violation = "a committed entry was lost"
	acknowledgedLost violation = "an acknowledged entry was lost"
	serverFailed     violation = "a server failed"
	noLeader         violation = "a connected majority does not commit"
	noCatchUp        violation = "a server does not catch up after healing"
	noConfirmation   violation = "a voter does not confirm the leader after healing"
)

// A connected majority must commit within healingTime plus healingWrites writes to the slowest disk. Raft's
// own backoff reaches 10 s.
const healingTime, healingWrites = 30 * time.Second, 30

// checker tests Raft's safety properties. It ignores crashed processes, which only shut down.
type checker struct {
	strict bool // report a falling term at once, rather than the harm that follows

	mu        sync.Mutex // guards the fields below
	violation violation
	detail    string
	leaders   map[uint64]raft.ServerID // by term
	stored    map[store.Position]storedEntry
	committed map[uint64]*committedEntry // by index
	trace     []event
}

type storedEntry struct {
	data     []byte
	prevTerm uint64
}

type committedEntry struct {
	raft.Log
	by           uint64 // a term in which the entry was already committed
	acknowledged bool
}

type event struct {
	at      time.Time
	server  raft.ServerID
	message string
	args    []any
}

func newChecker(m mutant) *checker {
	return &checker{
		strict: m == "", leaders: map[uint64]raft.ServerID{},
		stored: map[store.Position]storedEntry{}, committed: map[uint64]*committedEntry{},
	}
}

func (c *checker) fail(v violation, format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failLocked(v, format, args...)
}

func (c *checker) failLocked(v violation, format string, args ...any) {
	if c.violation == "" {
		c.violation, c.detail = v, fmt.Sprintf(format, args...)
	}
}

func (c *checker) hasFailed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.violation != ""
}

// note adds to the trace, which is the only record of a failure because seeds do not replay exactly.
func (c *checker) note(server raft.ServerID, message string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.violation == "" {
		c.trace = append(c.trace, event{time.Now(), server, message, args})
	}
}

// report describes the violation and the events before it.
func (c *checker) report() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %s\n", c.violation, c.detail)
	for _, e := range c.trace[max(0, len(c.trace)-500):] {
		fmt.Fprintln(&b, e.at.Format("04:05.000"), e.server, e.message, e.args)
	}
	return b.String()
}

// traceLogger writes to the trace.
type traceLogger struct {
	hclog.Logger
	c      *checker
	server raft.ServerID
	fatal  func(error)
}

func (c *checker) logger(server raft.ServerID, fatal func(error)) hclog.Logger {
	return traceLogger{hclog.NewNullLogger(), c, server, fatal}
}

func (l traceLogger) Named(string) hclog.Logger { return l }

func (l traceLogger) Warn(message string, args ...any) { l.Log(hclog.Warn, message, args...) }

func (l traceLogger) Log(_ hclog.Level, message string, args ...any) {
	if !strings.HasPrefix(message, "failed to heartbeat") && !strings.HasPrefix(message, "cannot replicate") {
		l.c.note(l.server, message, args...)
	}
	if message == "failed to get log" && bytes.Contains(debug.Stack(), []byte("processLogs")) { // Raft would panic next
		l.fatal(errors.New("a committed entry is missing from the log"))
		runtime.Goexit()
	}
}

// checkAppend checks that a term has one leader, which has every entry that was committed earlier.
func (c *checker) checkAppend(p *process, req *raft.AppendEntriesRequest) {
	if p.ctx.Err() != nil || !p.Started() {
		return
	}
	c.audit(p)
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := len(req.Entries); n > 0 && req.Entries[n-1].Term > req.Term {
		c.failLocked(foreignEntry, "%s sent an entry of term %d in term %d", p.id, req.Entries[n-1].Term, req.Term)
	}
	if other, known := c.leaders[req.Term]; known {
		if other != p.id {
			c.failLocked(twoLeaders, "%s and %s lead term %d", other, p.id, req.Term)
		}
		return
	}
	c.leaders[req.Term] = p.id
	for index, e := range c.committed {
		if e.by < req.Term && p.TermOf(index) != e.Term && index > p.Store.Snapshot().Index {
			c.lose(e, "%s leads term %d without it", p.id, req.Term)
		}
	}
}

func (c *checker) lose(e *committedEntry, format string, args ...any) {
	v := committedLost
	if e.acknowledged {
		v = acknowledgedLost
	}
	c.failLocked(v, "entry %d of term %d: %s", e.Index, e.Term, fmt.Sprintf(format, args...))
}

// audit compares the entries that p has committed with those of all other servers.
func (c *checker) audit(p *process) {
	if p == nil || p.ctx.Err() != nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for last := p.Raft.CommitIndex(); p.audited < last; {
		p.audited++
		var entry raft.Log
		if p.disk.GetLog(p.audited, &entry) == nil {
			c.commit(p, entry)
		}
	}
	at := p.Store.Snapshot()
	if e := c.committed[at.Index]; e != nil && e.Term != at.Term {
		c.lose(e, "the snapshot of %s ends there with term %d", p.id, at.Term)
	}
}

func (c *checker) commit(p *process, entry raft.Log) *committedEntry {
	e := c.committed[entry.Index]
	if e == nil {
		e = &committedEntry{Log: entry, by: p.Raft.CurrentTerm()}
		c.committed[entry.Index] = e
	}
	if e.Term != entry.Term || !bytes.Equal(e.Data, entry.Data) {
		c.lose(e, "%s committed another entry, of term %d", p.id, entry.Term)
	}
	return e
}

func (c *checker) acknowledge(p *process, entry raft.Log) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.commit(p, entry).acknowledged = true
}

// checkedLog checks the writes of a process.
type checkedLog struct {
	store.Log
	c *randomCluster
	p *process
}

// StoreLogs checks that an index and a term identify an entry and its predecessor.
func (l *checkedLog) StoreLogs(entries []*raft.Log) error {
	c := l.c.checker
	if saved, _ := l.p.Store.Term(); c.strict && l.p.Started() && l.p.Raft.CurrentTerm() < saved {
		c.fail(termFell, "%s stores entries in term %d after it saved term %d", l.p.id, l.p.Raft.CurrentTerm(), saved)
	}
	var prev raft.Log
	if l.GetLog(entries[0].Index-1, &prev) != nil && entries[0].Index-1 == l.p.Store.Snapshot().Index {
		prev.Term = l.p.Store.Snapshot().Term
	}
	c.mu.Lock()
	for _, e := range entries {
		at := store.Position{Term: e.Term, Index: e.Index}
		first, known := c.stored[at]
		switch {
		case l.p.ctx.Err() != nil:
		case !known:
			c.stored[at] = storedEntry{e.Data, prev.Term}
		case first.prevTerm != prev.Term || !bytes.Equal(first.data, e.Data):
			c.failLocked(logsDiffer, "%s stores another entry %+v, after one of term %d", l.p.id, at, prev.Term)
		}
		prev = *e
	}
	c.mu.Unlock()
	return l.Log.StoreLogs(entries)
}

// DeleteRange checks that a committed entry is deleted only for a snapshot, or for a leader from before
// the commit.
func (l *checkedLog) DeleteRange(first, last uint64) error {
	if c := l.c.checker; l.p.Replica != nil && l.p.ctx.Err() == nil {
		term, _ := l.p.Store.Term()
		c.mu.Lock()
		for index := max(first, l.p.Store.Snapshot().Index+1); index <= last; index++ {
			var entry raft.Log
			if e := c.committed[index]; e != nil && e.by <= term && l.GetLog(index, &entry) == nil && entry.Term == e.Term {
				c.lose(e, "%s deletes it in term %d", l.p.id, term)
			}
		}
		c.mu.Unlock()
	}
	return l.Log.DeleteRange(first, last)
}

// awaitProgress requires that a write commits, that the running members apply it, and that they
// confirm its leader.
func (c *randomCluster) awaitProgress() {
	v, detail, healed := noLeader, "", time.Now()
	for time.Since(healed) < healingTime+healingWrites*c.slowestDisk() && !c.hasFailed() {
		time.Sleep(randomElectionTimeout / 5)
		if v, detail = c.checkProgress(); v == "" {
			return
		}
	}
	for _, s := range c.servers {
		if p := s.running.Load(); p != nil {
			_, leader := p.Raft.LeaderWithID()
			detail += fmt.Sprintf("\n%s: %s of %q in term %d, %d entries, %v",
				s.id, p.Raft.State(), leader, p.Raft.CurrentTerm(), p.Raft.LastIndex(), p.Configuration())
		}
	}
	c.checker.mu.Lock()
	defer c.checker.mu.Unlock()
	if c.violation == "" { // the rest only repeats itself
		c.trace = slices.DeleteFunc(c.trace, func(e event) bool { return e.at.Sub(healed) > 6*randomElectionTimeout })
	}
	c.failLocked(v, "%s", detail)
}

func (c *randomCluster) checkProgress() (v violation, detail string) {
	leader := c.leader()
	if leader == nil {
		return noLeader, ""
	}
	ctx, cancel := context.WithTimeout(leader.ctx, 2*randomElectionTimeout+8*c.slowestDisk())
	defer cancel()
	index := c.write(ctx, leader)
	if index == 0 {
		return noLeader, ""
	}
	for _, member := range leader.Configuration() {
		if c.server(member.ID).down || c.isHung(member.ID) {
			continue
		}
		p := c.process(member.ID)
		if p == nil || p.FSM.WaitIndex(ctx, index) != nil {
			return noCatchUp, string(member.ID)
		}
		if saved, _ := p.Store.Term(); saved > leader.Raft.CurrentTerm() {
			return noConfirmation, fmt.Sprintf("%s has saved term %d", member.ID, saved)
		}
	}
	return "", ""
}
