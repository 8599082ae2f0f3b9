package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
	"uuid"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/internal/datadir/identity"
	"github.com/supnode/supnode/internal/datadir/store"
	"github.com/supnode/supnode/node/internal/consensus/recovery"
	"github.com/supnode/supnode/node/internal/consensus/replica"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// offlineRecovery implements backend.Recovery.
type offlineRecovery struct {
	backend.RecoveryPlan

	disk    identity.Options
	id      *identity.Identity // nil for a new directory until Commit
	fsm     *fsm.FSM
	next    recovery.Record
	lost    error // fatal error of the state machine or store
	voted   uint64
	salvage bool
	before  uint64
	gen     uint64 // highest generation that may have been used

	tokens  *fsm.TokenList // see planAccess
	revoked []fsm.Revoked

	backup     *bundle.BackupReader // nil unless a backup is restored
	backupFile io.Closer
}

// maxGeneration keeps fencing tokens below 2^53, so that they are exact as JSON numbers.
const maxGeneration = 1<<13 - 1

// Suffixes of the siblings of the Raft directory.
const (
	keptSuffix = "-before-recovery"
	nextSuffix = "-next"
)

// prepareRecovery reads and validates the source of a recovery. The caller must close the result.
func prepareRecovery(ctx context.Context, o backend.RecoveryOptions) (_ *offlineRecovery, err error) {
	if o.Before != 0 && o.From != "" {
		return nil, errors.New("--before applies to the log in the data_dir and cannot be combined with --from")
	}
	if !filepath.IsLocal(o.Dir) { // ".." must mean the same as in Start; other paths stay as typed, for the messages
		if o.Dir, err = filepath.Abs(o.Dir); err != nil {
			return nil, err
		}
	}
	empty, err := identity.Empty(o.Dir)
	if err != nil {
		return nil, err
	}
	if empty && (o.Node == "" || o.From == "") {
		return nil,
			fmt.Errorf(
				"%s is not a node's data_dir: use that of a stopped server, or pass --node to restore a snapshot into a new directory",
				o.Dir)
	}
	if err := finishSwap(filepath.Join(o.Dir, identity.RaftDir)); err != nil {
		return nil, err
	}
	r := &offlineRecovery{
		RecoveryPlan: backend.RecoveryPlan{Cluster: recovery.NewClusterID(), Settled: fsm.HeldFor, Node: o.Node},
		disk:         identity.Options{Dir: o.Dir, Name: o.Node, Wait: -1},
	}
	r.fsm = fsm.Options{ShareSpecs: true}.NewFSM(hclog.NewNullLogger(), func(err error) { r.lost = err })
	r.salvage, r.before = o.Salvage, o.Before
	defer func() {
		if err != nil {
			r.Close()
		}
	}()
	if !empty {
		restoreDirectoryMode(o.Dir, hclog.NewNullLogger())
		if r.id, err = identity.Open(ctx, r.disk); err != nil {
			return nil, err
		}
		r.Node, r.gen = r.id.Name(), r.id.Gen()
	}
	read := func() ([]peers.Server, error) { return r.readDisk(ctx, o.Warn) }
	if o.From != "" {
		read = func() ([]peers.Server, error) { return r.readBackup(o.From, o.Backup) }
	} else if !r.id.HadRaft() {
		return nil, fmt.Errorf("%s is the data_dir of %s, which is an agent and has no log: use a server's", o.Dir, r.Node)
	}
	others, err := read()
	if err = cmp.Or(err, r.lost); err != nil {
		return nil, err
	}
	for _, s := range others {
		r.Lost = append(r.Lost, s.Name)
	}
	slices.Sort(r.Lost)
	r.Lost = slices.Compact(r.Lost)
	if o.From == "" {
		if err := sameNames(r.Node, o.Lost, r.Lost); err != nil {
			return nil, err
		}
	}
	if err := r.checkOrSalvage(); err != nil {
		return nil, err
	}
	r.next.Cluster, r.next.Lost = r.Cluster, others
	r.fsm.View(func(s *fsm.State) {
		r.gen = max(r.gen, s.Gen(), sup.IncarnationOf(o.AboveToken).Gen)
		r.Time, r.next.Former = s.Wall(), s.Cluster()
		r.planAccess(s)
		for i, l := range others {
			if m := s.Node(l.Name); m != nil {
				others[i].Addr = m.Addr
			}
		}
	})
	if r.gen >= maxGeneration {
		return nil, fmt.Errorf("cannot recover: fencing tokens would need generation %d, but the limit is %d; check --above-token",
			r.gen+1, maxGeneration)
	}
	return r, nil
}

func (r *offlineRecovery) Plan() backend.RecoveryPlan { return r.RecoveryPlan }

func (r *offlineRecovery) restore(snapshot io.ReadCloser) error {
	if r.salvage {
		return r.fsm.RestoreUnchecked(snapshot)
	}
	return r.fsm.Restore(snapshot)
}

func (r *offlineRecovery) checkOrSalvage() (err error) {
	if r.salvage {
		losses, err := r.fsm.Salvage()
		r.Losses = append(r.Losses, losses...)
		return err
	}
	if r.fsm.View(func(s *fsm.State) { err = s.Check() }); err != nil {
		return fmt.Errorf("the state is invalid (%w); --salvage can rebuild it", err)
	}
	return nil
}

// sameNames checks that the operator declared exactly the other servers lost.
func sameNames(own sup.NodeName, declared, others []sup.NodeName) error {
	declared = slices.Compact(slices.Sorted(slices.Values(declared)))
	switch {
	case slices.Equal(declared, others):
		return nil
	case len(others) == 0:
		return fmt.Errorf("recovery is not needed: %s is the only server; start it normally", own)
	}
	return fmt.Errorf("the servers other than %s are %s: list them all with --lost, because none may restart with "+
		"its old data; if one still has its data, start it instead of recovering",
		own, joinNames(others))
}

var errNoServer = errors.New("was removed or never joined as a server")

// readDisk replays the snapshot and the log, including uncommitted entries. It returns the servers
// that the operator must declare lost.
func (r *offlineRecovery) readDisk(ctx context.Context, warn func(string)) ([]peers.Server, error) {
	st, err := r.open(r.id.RaftDir())
	if err != nil {
		return nil, err
	}
	defer st.Close()
	had, err := replica.HasLog(st)
	if err != nil {
		return nil, err
	}
	is, err := replica.LoadMembership(st.Stable())
	if err != nil {
		return nil, err
	}
	if !had || is.Left {
		return nil, fmt.Errorf("%s %w: use another server's data_dir, or restore a snapshot with --from", r.Node, errNoServer)
	}
	var conf raft.Configuration
	kept, err := st.Snapshots().List()
	if err != nil {
		return nil, err
	}
	if len(kept) > 0 {
		meta, from, err := st.Snapshots().Open(kept[0].ID)
		if err == nil {
			err = r.restore(from)
		}
		if err != nil {
			return nil, err
		}
		r.Term, r.Index, conf = meta.Term, meta.Index, meta.Configuration
	}
	replay := recovery.Replay{FSM: r.fsm, Before: r.before, Salvage: r.salvage, Warn: warn, Term: r.Term, Index: r.Index, Servers: conf}
	if err := replay.Run(ctx, st.Log()); err != nil {
		return nil, err
	}
	r.Term, r.Index, r.Losses, conf = replay.Term, replay.Index, replay.Losses, replay.Servers
	if r.voted, err = st.Stable().GetUint64([]byte("CurrentTerm")); err != nil {
		return nil, err
	}
	var others []peers.Server
	for _, s := range conf.Servers {
		if s.Suffrage == raft.Voter && rpc.NodeOf(s.ID) != r.Node {
			others = append(others, peers.Server{Name: rpc.NodeOf(s.ID)})
		}
	}
	// Recovery also releases the keep commands of servers that do not vote yet.
	r.fsm.View(func(state *fsm.State) {
		for m := range state.Nodes() {
			listed := slices.ContainsFunc(others, func(s peers.Server) bool { return s.Name == m.Name })
			if m.Voter && m.Name != r.Node && !listed && mayRunKeepCommands(state, m.Name) {
				others = append(others, peers.Server{Name: m.Name})
			}
		}
	})
	return others, nil
}

func mayRunKeepCommands(state *fsm.State, n sup.NodeName) bool {
	for c := range state.On(n) {
		if c.SurvivesDisconnect() {
			return true
		}
	}
	return len(state.Orphans(n)) > 0
}

// readBackup loads a backup and returns the other servers recorded in it.
func (r *offlineRecovery) readBackup(file string, content io.Reader) (others []peers.Server, err error) {
	from := io.NopCloser(content)
	if content == nil {
		if from, err = os.Open(file); err != nil {
			return nil, err
		}
	}
	r.backupFile = from
	if r.backup, err = bundle.NewBackupReader(from); err == nil {
		err = r.restore(io.NopCloser(r.backup.Snapshot))
	}
	if err != nil {
		return nil, fmt.Errorf("cannot restore %s: %w", file, err)
	}
	r.fsm.View(func(state *fsm.State) {
		r.Term, r.Index = state.Term(), state.Index()
		for m := range state.Nodes() {
			if m.Voter && m.Name != r.Node {
				others = append(others, peers.Server{Name: m.Name})
			}
		}
	})
	return others, nil
}

func (r *offlineRecovery) open(dir string) (*store.Store, error) {
	return store.Open(store.Options{
		Dir: dir, Fatal: func(err error) { r.lost = err }, Verify: fsm.Verify, VerifySnapshot: replica.VerifySnapshot,
	})
}

// Commit atomically makes the directory that of the only server of a new cluster. It returns the
// new location of the previous Raft directory, if there was one.
func (r *offlineRecovery) Commit(now time.Time) (kept string, err error) {
	if r.id == nil {
		if r.id, err = identity.Open(context.Background(), r.disk); err != nil { // which does not wait
			return "", err
		}
	}
	if err := r.restoreBundles(); err != nil {
		return "", err
	}
	dir := r.id.RaftDir()
	next := dir + nextSuffix
	if err := os.RemoveAll(next); err != nil {
		return "", err
	}
	if _, err := os.Stat(dir); err == nil {
		kept = dir + keptSuffix + now.UTC().Format("-20060102T150405.000")
	}
	r.next.Kept = kept
	err = r.write(next, now)
	if err == nil {
		err = chownLike(filepath.Dir(dir), next, filepath.Join(filepath.Dir(dir), identity.File))
	}
	if err != nil {
		return "", errors.Join(err, os.RemoveAll(next))
	}
	if kept != "" {
		if err := os.Rename(dir, kept); err != nil {
			return "", err
		}
	}
	if err := os.Rename(next, dir); err != nil {
		return "", err
	}
	var lease fsm.Lease
	r.fsm.View(func(s *fsm.State) { lease = s.Lease() })
	return kept, errors.Join(syncDir(filepath.Dir(dir)), r.id.RaftCreated(), r.id.SetLeaseTTL(time.Duration(lease.TTL)))
}

// write creates a Raft directory that holds one snapshot.
func (r *offlineRecovery) write(dir string, now time.Time) error {
	disk := uuid.NewV4().String()
	id := peers.ServerID(r.Node, disk)
	var term uint64
	r.fsm.View(func(s *fsm.State) { term = max(r.Term, r.voted, s.Term()) + 1 })
	index := max(r.Index, r.fsm.Index()) + 1
	if err := r.fsm.Recover(fsm.Recovery{
		Cluster: r.Cluster, Node: r.Node, ID: r.id.ID(), Raft: disk, Index: index,
		Gen: r.gen, Wall: now.UnixNano(), Other: r.id.Cluster(), Tokens: r.tokens, Revoked: r.revoked,
	}); err != nil {
		return err
	}
	st, err := r.open(dir)
	if err != nil {
		return err
	}
	conf := raft.Configuration{Servers: []raft.Server{{ID: id, Address: raft.ServerAddress(id)}}}
	err = errors.Join(st.Stable().SetUint64([]byte("CurrentTerm"), term),
		replica.SaveMembership(st.Stable(), replica.Membership{ID: id}),
		replica.Save(st.Stable(), recovery.RecordKey, r.next))
	if err == nil {
		err = r.snapshot(st, index, term, conf)
	}
	return errors.Join(err, st.Close(), r.lost)
}

func (r *offlineRecovery) snapshot(st *store.Store, index, term uint64, conf raft.Configuration) error {
	state, err := r.fsm.Snapshot()
	if err != nil {
		return err
	}
	defer state.Release()
	_, addresses := raft.NewInmemTransport("") // only used to encode addresses
	defer addresses.Close()
	sink, err := st.Snapshots().Create(raft.SnapshotVersionMax, index, term, conf, 1, addresses)
	if err != nil {
		return err
	}
	return state.Persist(sink)
}

// Close unlocks the directory.
func (r *offlineRecovery) Close() error {
	if r.backupFile != nil {
		r.backupFile.Close()
	}
	if r.id == nil {
		return nil
	}
	return r.id.Close()
}

// finishSwap restores the Raft directory if Commit was interrupted between its two renames.
func finishSwap(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	kept, err := filepath.Glob(dir + keptSuffix + "*")
	if err != nil || len(kept) == 0 {
		return err
	}
	return os.Rename(slices.Max(kept), dir)
}

// chownLike gives paths the owner of dir, so that root can recover for the node's user.
func chownLike(dir string, paths ...string) error {
	var owner, is unix.Stat_t
	if err := unix.Stat(dir, &owner); err != nil {
		return err
	}
	for _, path := range paths {
		err := filepath.WalkDir(path, func(path string, _ fs.DirEntry, err error) error {
			if err == nil {
				err = unix.Lstat(path, &is)
			}
			if err != nil || is.Uid == owner.Uid && is.Gid == owner.Gid {
				return err
			}
			return os.Lchown(path, int(owner.Uid), int(owner.Gid))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func syncDir(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
