package voters

import (
	"encoding/json"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/supnode/supnode/rpc"
)

// beat is each of Raft's timeouts in these tests, on virtual time.
const beat = 100 * time.Millisecond

// rafts is a set of unmodified hashicorp/raft servers with an in-memory network and disks.
type rafts struct {
	t     *testing.T
	up    []*member
	parts []string // node names by network partition; nil = no partition
}

type member struct {
	id    raft.ServerID
	disk  *store
	snaps *raft.InmemSnapshotStore
	state *journal
	conf  *raft.Config
	trans *raft.InmemTransport
	via   func(*raft.InmemTransport) raft.Transport // nil = as it is
	raft  *raft.Raft
}

// journal is a state machine: the commands in their order.
type journal struct {
	mu       sync.Mutex // guards all
	all      []string
	slow     time.Duration // of each command
	restored func()        // called in the midst of a restore
}

func (j *journal) Apply(l *raft.Log) any {
	time.Sleep(j.slow)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.all = append(j.all, string(l.Data))
	return nil
}

func (j *journal) Snapshot() (raft.FSMSnapshot, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	b, err := json.Marshal(j.all)
	return image(b), err
}

func (j *journal) Restore(from io.ReadCloser) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.all = nil; j.restored != nil {
		j.restored()
	}
	return json.NewDecoder(from).Decode(&j.all)
}

func (j *journal) has(what string) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Contains(j.all, what)
}

type image []byte

func (i image) Persist(to raft.SnapshotSink) error {
	if _, err := to.Write(i); err != nil {
		return err
	}
	return to.Close()
}
func (image) Release() {}

// store is a disk that may be slow, or hang.
type store struct {
	*raft.InmemStore
	mu    sync.Mutex // guards the fields below
	slow  time.Duration
	hangs chan struct{} // blocks until closed; nil = never blocks
}

func (s *store) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

func (s *store) StoreLogs(all []*raft.Log) error {
	s.mu.Lock()
	slow, hangs := s.slow, s.hangs
	s.mu.Unlock()
	time.Sleep(slow * time.Duration(len(all)))
	if hangs != nil {
		<-hangs
	}
	return s.InmemStore.StoreLogs(all)
}

// play runs a scenario in virtual time.
func play(t *testing.T, story func(w *rafts)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &rafts{t: t}
		defer func() {
			for len(w.up) > 0 {
				w.stop(w.up[0])
			}
		}()
		story(w)
	})
}

func (w *rafts) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// empty is a server with a new disk.
func empty(id raft.ServerID) *member {
	c := raft.DefaultConfig()
	c.LocalID, c.Logger, c.ShutdownOnRemove = id, hclog.NewNullLogger(), false
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout, c.CommitTimeout = beat, beat, beat, beat/4
	c.MaxAppendEntries, c.TrailingLogs = 2, 1
	return &member{id: id, disk: &store{InmemStore: raft.NewInmemStore()}, snaps: raft.NewInmemSnapshotStore(), state: &journal{}, conf: c}
}

func configuration(ids ...raft.ServerID) (c raft.Configuration) {
	for _, id := range ids {
		c.Servers = append(c.Servers, raft.Server{ID: id, Address: raft.ServerAddress(id)})
	}
	return c
}

// begin bootstraps a cluster; the first server leads.
func (w *rafts) begin(ids ...raft.ServerID) (all []*member) {
	w.t.Helper()
	for _, id := range ids {
		m := empty(id)
		_, trans := raft.NewInmemTransport("")
		w.must(raft.BootstrapCluster(m.conf, m.disk, m.disk, m.snaps, trans, configuration(ids...)))
		all = append(all, m)
	}
	for _, m := range all {
		w.start(m)
	}
	w.lead(all[0])
	w.write(all[0], "first")
	time.Sleep(beat)
	return all
}

func (w *rafts) start(m *member) *member {
	w.t.Helper()
	_, m.trans = raft.NewInmemTransport(raft.ServerAddress(m.id))
	m.state = &journal{slow: m.state.slow}
	w.up = append(w.up, m)
	w.connect()
	var over raft.Transport = m.trans
	if m.via != nil {
		over = m.via(m.trans)
	}
	var err error
	m.raft, err = raft.NewRaft(m.conf, m.state, m.disk, m.disk, m.snaps, over)
	w.must(err)
	return m
}

func (w *rafts) stop(m *member) {
	w.t.Helper()
	w.must(m.raft.Shutdown().Error())
	w.up = slices.DeleteFunc(w.up, func(o *member) bool { return o == m })
	w.connect()
}

// split partitions the network. With no arguments it heals it.
func (w *rafts) split(parts ...string) {
	w.parts = parts
	w.connect()
}

func (w *rafts) connect() {
	side := func(m *member) int {
		return slices.IndexFunc(w.parts, func(names string) bool { return slices.Contains(strings.Fields(names), string(rpc.NodeOf(m.id))) })
	}
	for _, a := range w.up {
		a.trans.DisconnectAll()
		for _, b := range w.up {
			if a != b && side(a) == side(b) {
				a.trans.Connect(raft.ServerAddress(b.id), b.trans)
			}
		}
	}
}

// leader returns the leader among the given servers, or nil if none emerges within 50 timeouts.
func (w *rafts) leader(among ...*member) *member {
	for range 500 {
		for _, m := range among {
			if m.raft.State() == raft.Leader && m.raft.VerifyLeader().Error() == nil {
				return m
			}
		}
		time.Sleep(beat / 10)
	}
	return nil
}

// lead makes a server the leader.
func (w *rafts) lead(m *member) {
	w.t.Helper()
	for range 50 {
		l := w.leader(w.up...)
		if l == m {
			return
		}
		if l != nil {
			_ = l.raft.LeadershipTransferToServer(m.id, raft.ServerAddress(m.id)).Error() // checked on the next iteration
		}
	}
	w.t.Fatalf("%s does not lead", m.id)
}

func (w *rafts) write(m *member, what string) {
	w.t.Helper()
	w.must(m.raft.Apply([]byte(what), 0).Error())
}

// found is the configuration as a leader finds it.
func (w *rafts) found(l *member) (all []Found) {
	for _, s := range l.raft.GetConfiguration().Configuration().Servers {
		f := Found{Server: s, Not: "it is down"}
		for _, m := range w.up {
			if m.id == s.ID {
				f.Not = ""
				if m.raft.LastIndex() < l.raft.LastIndex() {
					f.Not = "it lags"
				}
			}
		}
		all = append(all, f)
	}
	return all
}
