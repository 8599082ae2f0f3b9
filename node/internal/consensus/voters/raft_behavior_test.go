package voters

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// These tests record how hashicorp/raft behaves when servers join, leave, return empty, hang or are
// recovered. Each justifies a rule. If one fails after a Raft update, its rule may be either
// unnecessary or insufficient.

// B0: an emptied disk has lost its log and votes, but still participates under its previous ID.
func TestWipedDiskIsDifferentServer(t *testing.T) {
	for _, c := range []struct {
		disk string // of the emptied ones
		harm bool
	}{{"a", true}, {"b", false}} {
		play(t, func(w *rafts) { // one of three is emptied; another one lagged, and the leader is cut off
			m := w.begin("n1/a", "n2/a", "n3/a")
			w.split("n1 n2", "n3")
			w.write(m[0], "web")
			w.stop(m[1])
			w.start(empty(raft.ServerID("n2/" + c.disk)))
			w.split("n1", "n2 n3")
			if l := w.leader(m[2]); (l != nil) != c.harm || l != nil && l.state.has("web") {
				t.Errorf("disk %s: n3, which lagged, leads: %t", c.disk, l != nil)
			}
		})
		play(t, func(w *rafts) { // two removed servers return empty and reach a server that missed their removal
			m := w.begin("n1/a", "n2/a", "n3/a", "n4/a", "n5/a")
			w.split("n1 n2 n4 n5", "n3")
			for _, gone := range []int{4, 3} {
				w.must(m[0].raft.RemoveServer(m[gone].id, 0, 0).Error())
			}
			w.write(m[0], "web")
			for _, gone := range []int{4, 3} {
				w.stop(m[gone])
			}
			w.start(empty(raft.ServerID("n4/" + c.disk)))
			w.start(empty(raft.ServerID("n5/" + c.disk)))
			w.split("n1 n2", "n3 n4 n5")
			if l := w.leader(m[2]); (l != nil) != c.harm || w.leader(m[0]) == nil {
				t.Errorf("disk %s: n3 leads concurrently with n1: %t", c.disk, l != nil)
			}
		})
		play(t, func(w *rafts) { // one that had voted in a term votes in it again
			m := w.begin("n1/a", "n2/a", "n3/a")
			w.split("n1", "n2 n3")
			first := w.leader(m[1:]...)
			term, voted := first.raft.CurrentTerm(), m[1]
			if voted == first {
				voted = m[2]
			}
			w.stop(voted)
			w.start(empty(voted.id[:3] + raft.ServerID(c.disk)))
			w.split(string(first.id[:2]), "n1 "+string(voted.id[:2]))
			if l := w.leader(m[0]); (l != nil) != c.harm || l != nil && l.raft.CurrentTerm() != term {
				t.Errorf("disk %s: %s led term %d, and n1 leads one: %t", c.disk, first.id, term, l != nil)
			}
		})
	}
}

// Q1: a server that was recovered under its previous ID is deposed by the previous majority, for good.
func TestRecoveredServerGetsNewID(t *testing.T) {
	for id, stays := range map[raft.ServerID]bool{"n3/a": false, "n3/b": true} {
		play(t, func(w *rafts) {
			m := w.begin("n1/a", "n2/a", "n3/a")
			n3 := m[2]
			w.stop(n3)
			w.write(m[0], "former")
			_ = m[0].raft.LeadershipTransfer().Error() // some terms later
			w.write(w.leader(m[:2]...), "later")
			n3.id, n3.conf.LocalID = id, id
			_, trans := raft.NewInmemTransport("")
			w.must(raft.RecoverCluster(n3.conf, &journal{}, n3.disk, n3.disk, n3.snaps, trans, configuration(id)))
			w.split("n1 n2", "n3")
			w.start(n3)
			w.write(w.leader(n3), "web")
			w.split()
			time.Sleep(20 * beat)
			if leads := n3.raft.State() == raft.Leader; leads != stays {
				t.Errorf("as %s it remains leader: %t", id, leads)
			}
		})
	}
}

// B3: a vote that is given while another server is down can leave two of three without a leader.
func TestPrematurePromotion(t *testing.T) {
	play(t, func(w *rafts) {
		m := w.begin("n3/a", "n1/a", "n2/a")
		n3, n1, n2 := m[0], m[1], m[2]
		w.stop(n2)
		w.must(n3.raft.RemoveServer(n2.id, 0, 0).Error())
		n2 = w.start(empty("n2/b"))
		w.must(n3.raft.AddNonvoter(n2.id, raft.ServerAddress(n2.id), 0, 0).Error())
		time.Sleep(2 * beat)
		if next, _ := Next(w.found(n3)); next.Vote != n2.id {
			t.Errorf("all are up, and next is %+v", next)
		}
		w.stop(n1)
		if next, _ := Next(w.found(n3)); next != (Move{}) {
			t.Errorf("while n1 is down, next is %+v", next)
		}
		w.must(n3.raft.AddVoter(n2.id, raft.ServerAddress(n2.id), 0, 0).Error())
		w.stop(n3)
		if l := w.leader(w.start(n1), n2); l != nil {
			t.Errorf("%s leads: the rule could be simpler", l.id)
		}
	})
}

// B6: a server that is up and lags is no help to those that stay.
func TestUnsafeRemovalStallsLog(t *testing.T) {
	play(t, func(w *rafts) {
		m := w.begin("n1/a", "n2/a", "n3/a")
		w.lagging(m[0], m[2])
		if why := MayRemove(w.found(m[0]), m[1].id); why == "" {
			t.Error("n2 can be removed while n3 lags")
		}
		removed := m[0].raft.RemoveServer(m[1].id, 0, 0)
		began := time.Now()
		w.write(m[0], "next")
		if took := time.Since(began); took < 10*beat {
			t.Errorf("the next entry is committed after %s", took)
		}
		w.must(removed.Error())
	})
}

// lagging has a server miss 200 entries, and come back with a slow disk.
func (w *rafts) lagging(l, m *member) {
	w.t.Helper()
	w.stop(m)
	for range 200 {
		w.write(l, "more")
	}
	m.disk.slow, m.conf.MaxAppendEntries = beat/5, 1
	w.start(m)
	time.Sleep(2 * beat)
}

// B6: by default, Raft shuts down on a leader that is removed.
func TestRaftAfterLeaderRemoval(t *testing.T) {
	for ends, want := range map[bool]raft.RaftState{true: raft.Shutdown, false: raft.Follower} {
		play(t, func(w *rafts) {
			m := w.begin("n1/a", "n2/a", "n3/a")
			w.stop(m[0])
			m[0].conf.ShutdownOnRemove = ends
			w.start(m[0])
			w.lead(m[0])
			w.must(m[0].raft.RemoveServer(m[0].id, 0, 0).Error())
			time.Sleep(2 * beat)
			if is := m[0].raft.State(); is != want {
				t.Errorf("ShutdownOnRemove %t: it is %s", ends, is)
			}
		})
	}
}

// B6: a server removed while it is down never learns of it and campaigns forever, so it must query
// its peers.
func TestServerIsRemovedWhileItIsDown(t *testing.T) {
	play(t, func(w *rafts) {
		m := w.begin("n1/a", "n2/a", "n3/a")
		w.stop(m[1])
		w.must(m[0].raft.RemoveServer(m[1].id, 0, 0).Error())
		w.start(m[1])
		time.Sleep(50 * beat)
		if knows := len(m[1].raft.GetConfiguration().Configuration().Servers); m[1].raft.State() != raft.Candidate || knows != 3 {
			t.Errorf("it is a %s, and knows %d servers", m[1].raft.State(), knows)
		}
	})
}

// Raft's configuration has no index that could guard a change, allows one server per address, and
// lets an existing voter keep its vote.
func TestRaftConfigurationReporting(t *testing.T) {
	play(t, func(w *rafts) {
		m := w.begin("n1/a", "n2/a")
		w.must(m[0].raft.AddNonvoter("n3/a", "n3/a", 0, 0).Error())
		if i := m[0].raft.GetConfiguration().Index(); i != 0 {
			t.Errorf("the configuration has index %d: it could guard changes", i)
		}
		if m[0].raft.AddNonvoter("n4/a", "n3/a", 0, 0).Error() == nil {
			t.Error("two servers have one address")
		}
		w.must(m[0].raft.AddNonvoter("n2/a", "n2/a", 0, 0).Error())
		if s := m[0].raft.GetConfiguration().Configuration().Servers[1]; s.Suffrage != raft.Voter {
			t.Errorf("%s has lost its vote", s.ID)
		}
	})
}

// Q4: when the leader dies in Raft's own restore, its state permanently lacks what the others have.
func TestNativeRestoreLosesEntries(t *testing.T) {
	play(t, func(w *rafts) {
		m := w.begin("n1/a", "n2/a", "n3/a")
		meta, from := w.backup(m[0])
		backup, err := io.ReadAll(from)
		w.must(err)
		w.write(m[0], "web")
		time.Sleep(beat)
		w.split("n1", "n2 n3")
		var killed *store
		m[0].state.restored = func() { killed = m[0].disk.clone(t) }
		_ = m[0].raft.Restore(meta, bytes.NewReader(backup), 3*beat) // no peer receives it
		next := w.leader(m[1:]...)
		w.write(next, "next")
		w.stop(m[0])
		m[0].disk = killed
		w.split()
		w.start(m[0])
		time.Sleep(10 * beat)
		if l := w.leader(m[1:]...); l == nil || !l.state.has("web") || !m[0].state.has("next") {
			w.t.Fatal("the servers do not converge")
		}
		if m[0].state.has("web") {
			t.Error("n1 has all: the rule could be simpler")
		}
	})
}

// Q4: when the leader is cut off in Raft's own restore, it never catches up with the others again, not after a restart either.
func TestNativeRestoreLeavesServerBehind(t *testing.T) {
	play(t, func(w *rafts) {
		m := w.begin("n1/a", "n2/a", "n3/a")
		meta, from := w.backup(m[0])
		w.write(m[0], "web")
		time.Sleep(beat)
		w.split("n1", "n2 n3")
		if m[0].raft.Restore(meta, from, 3*beat) == nil {
			t.Fatal("it is restored without a majority")
		}
		w.write(w.leader(m[1:]...), "next")
		w.stop(m[0])
		w.split()
		w.start(m[0])
		time.Sleep(50 * beat)
		w.write(w.leader(m[1:]...), "last")
		time.Sleep(10 * beat)
		if m[0].state.has("last") {
			t.Error("n1 has caught up: the rule could be simpler")
		}
	})
}

// backup is a server's state as it is now.
func (w *rafts) backup(m *member) (*raft.SnapshotMeta, io.ReadCloser) {
	saved := m.raft.Snapshot()
	w.must(saved.Error())
	meta, from, err := saved.Open()
	w.must(err)
	return meta, from
}

// clone is the disk as it is now.
func (s *store) clone(t *testing.T) *store {
	c := &store{InmemStore: raft.NewInmemStore()}
	first, err1 := s.FirstIndex()
	last, err2 := s.LastIndex()
	vote, err3 := s.Get([]byte("LastVoteCand"))
	err := errors.Join(err1, err2, err3, c.Set([]byte("LastVoteCand"), vote))
	for i := first; i <= last; i++ {
		var l raft.Log
		err = errors.Join(err, s.GetLog(i, &l), c.InmemStore.StoreLog(&l))
	}
	for _, key := range []string{"CurrentTerm", "LastVoteTerm"} {
		n, err1 := s.GetUint64([]byte(key))
		err = errors.Join(err, err1, c.SetUint64([]byte(key), n))
	}
	if err != nil {
		t.Error(err)
	}
	return c
}

// D1: timeouts can be raised at run time, but lowered only as far as the leader lease, which is
// fixed.
func TestReloadableRaftTimeouts(t *testing.T) {
	play(t, func(w *rafts) {
		m := w.begin("n1/a")
		set := m[0].raft.ReloadableConfig()
		set.HeartbeatTimeout, set.ElectionTimeout = beat/2, beat/2
		if m[0].raft.ReloadConfig(set) == nil {
			t.Error("they are lowered at once")
		}
		set.HeartbeatTimeout, set.ElectionTimeout = 10*beat, 10*beat
		w.must(m[0].raft.ReloadConfig(set))
	})
	play(t, func(w *rafts) { // one server at a time; the leader is unchanged
		m := w.begin("n1/a", "n2/a", "n3/a")
		term := m[0].raft.CurrentTerm()
		for _, next := range m {
			set := next.raft.ReloadableConfig()
			set.HeartbeatTimeout, set.ElectionTimeout = 10*beat, 10*beat
			w.must(next.raft.ReloadConfig(set))
			time.Sleep(20 * beat)
		}
		if now := m[0].raft.CurrentTerm(); m[0].raft.State() != raft.Leader || now != term {
			t.Errorf("%s is a %s of term %d, before of %d", m[0].id, m[0].raft.State(), now, term)
		}
	})
}

// L6: Raft cannot transfer leadership while the leader's disk hangs, but a follower that is asked
// directly leads immediately.
func TestNativeTransferFailsWithHungDisk(t *testing.T) {
	play(t, func(w *rafts) {
		m := w.begin("n1/a", "n2/a", "n3/a")
		hangs := make(chan struct{})
		m[0].disk.mu.Lock()
		m[0].disk.hangs = hangs
		m[0].disk.mu.Unlock()
		m[0].raft.Apply([]byte("web"), 0)
		handedOver := make(chan error, 1)
		go func() { handedOver <- m[0].raft.LeadershipTransfer().Error() }()
		select {
		case err := <-handedOver:
			t.Errorf("Raft hands over: %v", err)
		case <-time.After(30 * beat):
		}
		if m[0].raft.State() != raft.Leader || m[1].raft.State() != raft.Follower {
			t.Error("its followers do not wait for it")
		}
		m[1].trans.Connect(raft.ServerAddress(m[1].id), m[1].trans)
		now := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(m[1].id), Addr: []byte(m[1].id)}}
		began := time.Now()
		w.must(m[1].trans.TimeoutNow(m[1].id, raft.ServerAddress(m[1].id), now, &raft.TimeoutNowResponse{}))
		if w.leader(m[1]) == nil || time.Since(began) > beat {
			t.Errorf("n2 leads after %s", time.Since(began))
		}
		close(hangs)
		<-handedOver
	})
}

// mute is the network of a leader whose chosen successor has just gone silent.
type mute struct{ *raft.InmemTransport }

const ioTimeout = 5 * time.Second

func (mute) TimeoutNow(raft.ServerID, raft.ServerAddress, *raft.TimeoutNowRequest, *raft.TimeoutNowResponse) error {
	time.Sleep(ioTimeout)
	return errors.New("time-out")
}

// Handover: after Raft's own transfer to a server that hangs, or lags, the leader accepts no entries
// for a long time.
func TestNativeTransferStallsLog(t *testing.T) {
	refuses := func(w *rafts, l, to *member) time.Duration {
		began := time.Now()
		if l.raft.LeadershipTransferToServer(to.id, raft.ServerAddress(to.id)).Error() == nil {
			t.Errorf("%s leads", to.id)
		}
		for l.raft.Apply([]byte("tick"), 0).Error() != nil {
			time.Sleep(beat / 10)
		}
		return time.Since(began)
	}
	play(t, func(w *rafts) {
		m := w.begin("n1/a", "n2/a", "n3/a")
		w.stop(m[0])
		m[0].via = func(t *raft.InmemTransport) raft.Transport { return mute{t} }
		w.start(m[0])
		w.lead(m[0])
		w.write(m[0], "web")
		if took := refuses(w, m[0], m[1]); took < ioTimeout {
			t.Errorf("n2 hangs: no entry is accepted for %s", took)
		}
	})
	play(t, func(w *rafts) {
		m := w.begin("n1/a", "n2/a", "n3/a")
		w.lagging(m[0], m[2])
		if took := refuses(w, m[0], m[2]); took < beat {
			t.Errorf("n3 lags: no entry is accepted for %s", took)
		}
	})
}

// F1: entries are acknowledged as fast as the leader applies them. The next leader's first entry
// waits for its apply backlog.
func TestNewLeaderAppliesBacklog(t *testing.T) {
	for _, waits := range []bool{false, true} {
		play(t, func(w *rafts) {
			m := w.begin("n1/a", "n2/a", "n3/a")
			for _, slow := range m[1:] {
				w.stop(slow)
				slow.state.slow = beat / 3
				w.start(slow)
			}
			time.Sleep(5 * beat)
			w.lead(m[0])
			for range 60 {
				w.write(m[0], "part")
				for waits && (m[1].raft.AppliedIndex() < m[0].raft.LastIndex() || m[2].raft.AppliedIndex() < m[0].raft.LastIndex()) {
					time.Sleep(beat / 10)
				}
			}
			w.stop(m[0])
			next := w.leader(m[1:]...)
			began := time.Now()
			w.write(next, "barrier")
			if took := time.Since(began); took > 10*beat == waits {
				t.Errorf("each part waits for all servers: %t, and the next leader is ready after %s", waits, took)
			}
		})
	}
}
