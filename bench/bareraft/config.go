package bareraft

import (
	"io"
	"math"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/datadir/store"
	"go.etcd.io/bbolt"
)

// The values match supnode's, except maxAppendEntries: supnode batches commands into few entries.
const (
	maxAppendEntries = 1024
	ioTimeout        = 5 * time.Second
	maxPool          = 4
)

// raftConfig is Raft's configuration in a supnode cluster of this lease.
func raftConfig(l fsm.Lease, id string, notify chan<- bool, log hclog.Logger) *raft.Config {
	t := time.Duration(l.RaftTimeout())
	rc := raft.DefaultConfig()
	rc.LocalID = raft.ServerID(id)
	rc.HeartbeatTimeout, rc.ElectionTimeout, rc.LeaderLeaseTimeout = t, t, t
	rc.CommitTimeout = min(50*time.Millisecond, t/4)
	rc.MaxAppendEntries = maxAppendEntries
	rc.SnapshotThreshold = math.MaxUint64
	rc.NotifyCh = notify
	rc.Logger = log
	rc.NoLegacyTelemetry = true
	rc.ShutdownOnRemove = false
	return rc
}

// transportConfig is that of supnode's Raft transport, over bare TCP.
func transportConfig(layer raft.StreamLayer, log hclog.Logger) *raft.NetworkTransportConfig {
	return &raft.NetworkTransportConfig{
		Stream: layer, MaxPool: maxPool, MaxRPCsInFlight: 1, Timeout: ioTimeout, Logger: log,
	}
}

// openLog opens a log file as supnode does.
func openLog(dir string) (*raftboltdb.BoltStore, error) {
	return raftboltdb.New(raftboltdb.Options{Path: filepath.Join(dir, store.LogFile), BoltOptions: &bbolt.Options{
		NoFreelistSync: true, FreelistType: bbolt.FreelistMapType,
	}})
}

// emptyFSM is a state machine without a state.
type emptyFSM struct{}

func (emptyFSM) Apply(*raft.Log) any                 { return nil }
func (emptyFSM) Snapshot() (raft.FSMSnapshot, error) { return emptyFSM{}, nil }
func (emptyFSM) Restore(r io.ReadCloser) error       { return r.Close() }
func (emptyFSM) Persist(s raft.SnapshotSink) error   { return s.Close() }
func (emptyFSM) Release()                            {}
