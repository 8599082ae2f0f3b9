package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/datadir/store"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
	"github.com/supnode/supnode/test/virtual"
)

// diskImage describes the store with which a test server starts.
type diskImage struct {
	servers     []raft.Server
	snapshots   []store.Position
	first, last uint64 // of the log
	term        uint64 // of its entries
}

var (
	leaderAndNonvoter = []raft.Server{{ID: "n1", Address: "n1"}, {ID: "n2", Address: "n2", Suffrage: raft.Nonvoter}}
	threeVoters       = []raft.Server{{ID: "n1", Address: "n1"}, {ID: "n2", Address: "n2"}, {ID: "n3", Address: "n3"}}
	sentSnapshot      = store.Position{Term: 3, Index: 40}
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (d diskImage) write(t *testing.T) (dir string) {
	t.Helper()
	if testing.Short() {
		t.Skip("runs Raft on disk")
	}
	dir = t.TempDir()
	st, err := store.Open(store.Options{Dir: dir, Fatal: func(err error) { t.Error(err) }})
	must(t, err)
	defer st.Close()
	conf := raft.Configuration{Servers: d.servers}
	_, addresses := raft.NewInmemTransport("")
	var created int64 // in Unix ms, which is all that distinguishes the names of equal snapshots
	for _, at := range d.snapshots {
		await.True(t, "the clock advances", func() bool { return time.Now().UnixMilli() > created })
		sink, err := st.Snapshots().Create(raft.SnapshotVersionMax, at.Index, at.Term, conf, 1, addresses)
		must(t, err)
		created = time.Now().UnixMilli()
		empty, err := fsm.Options{}.NewFSM(hclog.NewNullLogger(), func(err error) { t.Error(err) }).Snapshot()
		must(t, err)
		must(t, errors.Join(empty.Persist(sink), sink.Close()))
	}
	tick, err := fsm.Encode(fsm.Entry{Commands: []fsm.Command{{Tick: &fsm.Tick{}}}}, format.Version)
	must(t, err)
	var logs []*raft.Log
	for i := d.first; i <= d.last && i > 0; i++ {
		logs = append(logs, &raft.Log{Index: i, Term: d.term, Data: tick})
	}
	if d.first == 1 {
		logs[0] = &raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(conf)}
	}
	must(t, errors.Join(st.Log().StoreLogs(logs), st.Stable().SetUint64([]byte("CurrentTerm"), d.term)))
	return dir
}

// testNetwork connects replicas over loopback, or in memory for a test in virtual time.
type testNetwork struct {
	addrs  map[raft.ServerAddress]string
	memory *virtual.Network // nil for loopback
}

func newTestNetwork() testNetwork {
	return testNetwork{addrs: map[raft.ServerAddress]string{"n1": machine.Addr(), "n2": machine.Addr(), "n3": machine.Addr()}}
}

func newVirtualNetwork() testNetwork {
	memory := virtual.NewNetwork()
	memory.Latency = func(string, string) time.Duration { return time.Millisecond }
	return testNetwork{addrs: map[raft.ServerAddress]string{"n1": "n1", "n2": "n2", "n3": "n3"}, memory: memory}
}

func (n testNetwork) openPort(id raft.ServerAddress) (*rpc.Port, error) {
	if n.memory == nil {
		return rpc.Open(rpc.Config{Node: sup.NodeName(id), Listen: n.addrs[id]})
	}
	host := n.memory.Start(n.addrs[id])
	return rpc.Open(rpc.Config{Node: sup.NodeName(id), Listener: host, Dial: host.Dial, Insecure: true})
}

// start runs a replica until stop is called or the test ends.
func (n testNetwork) start(t *testing.T, id raft.ServerAddress, dir string, wrap func(transport) transport) (r *Replica, stop func()) {
	t.Helper()
	return n.startLogging(t, id, dir, wrap, hclog.NewNullLogger())
}

func (n testNetwork) startLogging(
	t *testing.T, id raft.ServerAddress, dir string, wrap func(transport) transport, log hclog.Logger,
) (r *Replica, stop func()) {
	t.Helper()
	port, err := n.openPort(id)
	must(t, err)
	r, err = Open(dir, log, func(err error) { t.Error(err) }, nil, nil)
	must(t, err)
	must(t, r.Start(Options{
		Port: port, Timeout: 30 * time.Millisecond, Created: func() error { return nil }, wrap: wrap,
		Peers: rpc.Peers[raft.ServerAddress]{
			Own: id, Where: func(a raft.ServerAddress) []string { return []string{n.addrs[a]} }, Known: func(raft.ServerAddress) bool { return true },
		},
	}))
	go func() {
		for {
			select {
			case <-r.LeaderCh():
			case <-r.proposer.stopped:
				return
			}
		}
	}()
	stop = sync.OnceFunc(func() {
		r.Stop()
		r.Store.Close()
		port.Close()
	})
	t.Cleanup(stop)
	return r, stop
}

// logRecorder collects the lines of a logger.
type logRecorder struct {
	mu    sync.Mutex // guards lines
	lines []string
}

func (l *logRecorder) logger() hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{Level: hclog.Debug, Output: l})
}

func (l *logRecorder) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, string(line))
	return len(line), nil
}

// count returns the number of lines that contain all parts.
func (l *logRecorder) count(parts ...string) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, line := range l.lines {
		if !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) }) {
			n++
		}
	}
	return n
}

type linkFault string

const (
	requestDropped linkFault = "request dropped"
	replyDropped   linkFault = "reply dropped"
	repeated       linkFault = "repeated"
	delayed        linkFault = "delayed" // it times out, and arrives after each later request
)

// faultyLink injects a fault into one replication request.
type faultyLink struct {
	transport
	fault linkFault
	at    int

	mu        sync.Mutex // guards the fields below
	steps     int
	snapshots int
	late      func() error
}

func (l *faultyLink) deliver(send func(reply bool) error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	discard := func() error { return send(false) }
	if l.steps++; l.steps == l.at {
		switch l.fault {
		case requestDropped:
			return io.ErrUnexpectedEOF
		case replyDropped:
			return errors.Join(discard(), io.ErrUnexpectedEOF)
		case repeated:
			_ = discard()
		case delayed:
			l.late = discard
			return io.ErrUnexpectedEOF
		}
	}
	err := send(true)
	if l.late != nil {
		_ = l.late()
	}
	return err
}

func (l *faultyLink) AppendEntries(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if isHeartbeat(req) {
		return l.transport.AppendEntries(id, addr, req, resp)
	}
	sent := *req // Raft reuses req
	return l.deliver(func(reply bool) error {
		if !reply {
			return l.transport.AppendEntries(id, addr, &sent, new(raft.AppendEntriesResponse))
		}
		return l.transport.AppendEntries(id, addr, &sent, resp)
	})
}

func (l *faultyLink) InstallSnapshot(
	id raft.ServerID, addr raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	content, err := io.ReadAll(data)
	if err != nil {
		return err
	}
	return l.deliver(func(reply bool) error {
		if !reply {
			return l.transport.InstallSnapshot(id, addr, req, new(raft.InstallSnapshotResponse), bytes.NewReader(content))
		}
		l.snapshots++
		return l.transport.InstallSnapshot(id, addr, req, resp, bytes.NewReader(content))
	})
}

// awaitSameLog waits until the follower has applied and stored the leader's entries after sentSnapshot.
func awaitSameLog(t *testing.T, leader, follower *Replica) {
	t.Helper()
	await.True(t, "the leader commits", func() bool { return leader.Raft.Barrier(0).Error() == nil })
	last := leader.Raft.LastIndex()
	await.True(t, "the follower catches up", func() bool { return follower.Raft.AppliedIndex() >= last })
	for i := sentSnapshot.Index + 1; i <= last; i++ {
		if got, want := follower.TermOf(i), leader.TermOf(i); got != want {
			t.Fatalf("entry %d has term %d, want %d", i, got, want)
		}
	}
}

func TestFollowerCatchesUpDespiteAnyFault(t *testing.T) {
	t.Parallel()
	// The steps are a rejected request, the snapshot, two batches of entries and the commit index.
	// The leader's log is short because it probes a conflicting log one entry at a time.
	for name, c := range map[string]struct {
		last  uint64
		steps []int
	}{
		"short log":                            {10, []int{1, 2, 3, 4, 5}},
		"conflicting log up to the snapshot":   {40, []int{2, 3, 4, 5}},
		"conflicting log beyond the snapshot":  {42, []int{4, 5, 6, 7}},
		"conflicting log beyond the whole log": {70, []int{20, 21, 22}},
	} {
		for _, fault := range []linkFault{requestDropped, replyDropped, repeated, delayed} {
			for _, step := range c.steps {
				t.Run(fmt.Sprintf("%s/%s/step %d", name, fault, step), func(t *testing.T) {
					t.Parallel()
					net, link := newTestNetwork(), &faultyLink{fault: fault, at: step}
					dir := diskImage{servers: leaderAndNonvoter, first: 1, last: c.last, term: 2}.write(t)
					follower, stop := net.start(t, "n2", dir, nil)
					image := diskImage{servers: leaderAndNonvoter, snapshots: []store.Position{sentSnapshot}, first: 41, last: 58, term: 3}
					leader, _ := net.start(t, "n1", image.write(t), func(inner transport) transport {
						link.transport = inner
						return link
					})
					awaitSameLog(t, leader, follower)
					awaitSameLog(t, leader, follower)
					link.mu.Lock()
					if link.steps < step || link.snapshots > 1 {
						t.Errorf("%d requests and %d snapshots were sent", link.steps, link.snapshots)
					}
					link.mu.Unlock()
					stop()
					follower, _ = net.start(t, "n2", dir, nil)
					awaitSameLog(t, leader, follower)
				})
			}
		}
	}
}

func TestInstallPreemptsPausedSnapshot(t *testing.T) {
	t.Parallel()
	net := newTestNetwork()
	follower, _ := net.start(t, "n2", diskImage{servers: leaderAndNonvoter, first: 1, last: 1, term: 1}.write(t), nil)
	settings := fsm.Settings{HeartbeatInterval: 500e6, LeaseTTL: 60e9, FastFailover: "off", EventHistory: 1 << 20}
	boot, err := fsm.Encode(fsm.Entry{Commands: []fsm.Command{{Bootstrap: &fsm.Bootstrap{Cluster: "c", Settings: settings}}}}, format.Version)
	must(t, err)
	must(t, follower.trans.AppendEntries("n2", "n2", &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("n1"), Addr: []byte("n1")},
		Term:      1, PrevLogEntry: 1, PrevLogTerm: 1, LeaderCommitIndex: 2, Entries: []*raft.Log{{Index: 2, Term: 1, Data: boot}},
	}, new(raft.AppendEntriesResponse)))
	must(t, follower.FSM.WaitIndex(t.Context(), 2))
	local := make(chan error, 1)
	go func() {
		_, err := follower.snapshot(t.Context(), 0, func(ctx context.Context) func() { return func() { <-ctx.Done() } })
		local <- err
	}()
	await.True(t, "the local snapshot begins", func() bool { return len(follower.snapshots.held) > 0 })

	image := diskImage{servers: leaderAndNonvoter, snapshots: []store.Position{sentSnapshot}, first: 41, last: 45, term: 3}
	leader, _ := net.start(t, "n1", image.write(t), nil)
	awaitSameLog(t, leader, follower)
	if err := <-local; !errors.Is(err, errPreempted) {
		t.Errorf("the local snapshot returned %v", err)
	}
	if got := follower.Raft.Stats()["last_snapshot_index"]; got != "40" {
		t.Errorf("Raft's last snapshot is at %s", got)
	}
}

// An earlier version left n3 with a gap. Entry 50 is committed on n1 and n3 only.
func TestServerWithGapAfterReinstalledSnapshotRecovers(t *testing.T) {
	t.Parallel()
	// In real time, no election would succeed within the short timeout while other tests occupy the CPUs.
	synctest.Test(t, serverWithGapRecovers)
}

func serverWithGapRecovers(t *testing.T) {
	net, once := newVirtualNetwork(), []store.Position{sentSnapshot}
	damaged := diskImage{servers: threeVoters, snapshots: slices.Repeat(once, 2), first: 48, last: 50, term: 3}.write(t)
	_, stop := net.start(t, "n3", damaged, nil)
	stop() // the restriction on votes survives a restart
	var log2, log3 logRecorder
	n3, _ := net.startLogging(t, "n3", damaged, nil, log3.logger())
	n2, _ := net.startLogging(t, "n2", diskImage{servers: threeVoters, snapshots: once, term: 3}.write(t), nil, log2.logger())
	var vote raft.RequestVoteResponse
	must(t, n2.trans.RequestVote("n3", "n3", &raft.RequestVoteRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("n2"), Addr: []byte("n2")},
		Term:      4, LastLogTerm: 3, LastLogIndex: 49,
	}, &vote))
	if vote.Granted {
		t.Error("n3 voted for a server without entry 50")
	}
	const candidacy = "entering candidate state" // a lost pre-vote shows only in Raft's log messages
	before := log3.count(candidacy)              // n2 was not running yet
	lastIndex := func() uint64 { return max(n2.Raft.LastIndex(), n3.Raft.LastIndex()) }
	await.True(t, "n2 and n3 stand for election several times", func() bool {
		return min(log2.count(candidacy), log3.count(candidacy)-before) > 5 || lastIndex() != sentSnapshot.Index
	})
	if last := lastIndex(); last != sentSnapshot.Index {
		t.Fatalf("a server without the committed entries was elected and wrote entry %d", last)
	}
	n1, stop := net.start(t, "n1", diskImage{servers: threeVoters, snapshots: once, first: 41, last: 50, term: 3}.write(t), nil)
	await.True(t, "n3 catches up", func() bool { return n3.Raft.AppliedIndex() > 50 })
	if n3.TermOf(50) != 3 || n1.TermOf(50) != 3 {
		t.Error("entry 50 was overwritten")
	}
	stop()
	await.True(t, "n2 and n3 commit", func() bool { return n2.Raft.Barrier(0).Error() == nil || n3.Raft.Barrier(0).Error() == nil })
}
