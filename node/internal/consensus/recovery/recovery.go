package recovery

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/datadir/identity"
	"github.com/supnode/supnode/node/internal/consensus/replica"
	"github.com/supnode/supnode/node/internal/lifetime"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/rpc"
)

// Record is left in the stable store for the first start after a recovery.
type Record struct {
	Cluster string         `json:"cluster,omitempty"` // ID of the new cluster
	Former  string         `json:"former,omitempty"`
	Lost    []peers.Server `json:"lost,omitempty"` // servers that the operator declared lost
	Kept    string         `json:"kept,omitempty"` // location of the previous Raft directory, if any
}

// Keys in the stable store.
var (
	RecordKey     = []byte("Recovery")
	supersededKey = []byte("GoneOn") // ID of the cluster that was recovered without this server
)

// CheckStart returns an error if Raft must not start on disk: either the cluster was recovered
// without this server, or a server that was declared lost still answers.
func (t *Tracker) CheckStart(ctx context.Context, disk raft.StableStore) error {
	var successor string
	var r Record
	_, err1 := replica.Load(disk, supersededKey, &successor)
	_, err2 := replica.Load(disk, RecordKey, &r)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	if successor != "" {
		return t.errSuperseded(successor)
	}
	if r.Cluster == "" {
		return nil
	}
	t.peers.Port.SetCluster(r.Former)
	if alive := t.probeLost(ctx, r.Lost); alive != "" {
		undo := ""
		if r.Kept != "" {
			undo = fmt.Sprintf("; or undo the recovery: delete %s and rename %s to that name", t.id.RaftDir(), r.Kept)
		}
		return fmt.Errorf("%s was declared lost but is reachable and may have newer data. "+
			"If the other servers have a leader (see `supnode servers list`), keep their data: move %s away, "+
			"restart this node, then run `supnode servers replace %s`. To discard their data instead, shut them "+
			"down and remove it, then restart this server%s", alive, t.dataDir, t.peers.Name, undo)
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if r.Former != "" { // a directory that was restored from a backup has never been in it
		if err := t.id.AddFormer(r.Former); err != nil {
			return err
		}
	}
	if err := t.id.MoveTo(r.Cluster); err != nil {
		return err
	}
	t.peers.Port.SetCluster(r.Cluster)
	t.log.Warn("starting as the only server of a recovered cluster; children start after all previous leases expire",
		"cluster", r.Cluster, "previous", r.Former)
	return replica.Save(disk, RecordKey, Record{})
}

// probeLost returns the names of the lost servers that answer and may still have data.
func (t *Tracker) probeLost(ctx context.Context, lost []peers.Server) string {
	alive := make([]string, len(lost))
	var wg sync.WaitGroup
	for i, s := range lost {
		wg.Go(func() {
			var who peers.WhoReply
			err := t.peers.Call(ctx, s, peers.MethodWho, peers.WhoRequest{Node: t.peers.Name}, &who)
			if err == nil && who.HasState() || mayHaveState(err) {
				alive[i] = string(s.Name)
			}
		})
	}
	wg.Wait()
	return strings.Join(slices.DeleteFunc(alive, func(name string) bool { return name == "" }), ", ")
}

// mayHaveState reports whether a failed call has reached a server that belongs to a cluster, or one that is
// too old to be asked.
func mayHaveState(err error) bool {
	refused, ok := errors.AsType[*rpc.RefusedError](err)
	return ok && (refused.Cluster != "" || refused.TooOld)
}

// CameFrom reports whether the local cluster descends from cluster by recovery.
func (t *Tracker) CameFrom(cluster string) (ok bool) {
	if ok = t.id.WasIn(cluster); ok {
		return true
	}
	if s := t.node.Replica(); s != nil {
		s.FSM.View(func(s *fsm.State) { ok = s.CameFrom(cluster) })
	}
	return ok
}

// ForeignCluster returns the ID of the refusing peer's cluster, unless a recovery relates it to
// ours.
func (t *Tracker) ForeignCluster(refused *rpc.RefusedError) string {
	if refused.Recovered || refused.Cluster == "" || t.CameFrom(refused.Cluster) || t.lastSibling.Load() == refused.Cluster {
		return ""
	}
	return refused.Cluster
}

// Recovered reports that the local cluster was recovered under a new ID. It does not block.
func (t *Tracker) Recovered(successor string) {
	select {
	case t.successor <- successor:
	default: // already reported
	}
}

// Run acts on recoveries until ctx is done. An agent joins the new cluster once its session has
// ended. A server shuts down, because it must never vote with its obsolete log.
func (t *Tracker) Run(ctx context.Context) {
	t.running.Store(true)
	for {
		var successor string
		select {
		case <-ctx.Done():
			return
		case sibling := <-t.siblings:
			t.followSibling(sibling)
			continue
		case successor = <-t.successor:
		}
		if t.id.HadRaft() {
			err := t.errSuperseded(successor)
			if s := t.node.Replica(); s != nil {
				s.Withdraw() // the write may block
				err = errors.Join(err, replica.Save(s.Store.Stable(), supersededKey, successor))
			}
			t.life.Fatal(err)
			return
		}
		for t.node.HasSession() {
			if t.life.Sleep(ctx, sessionPoll) != nil {
				return
			}
		}
		if successor == t.id.Cluster() {
			continue
		}
		t.log.Warn("cluster was recovered; joining the new cluster", "cluster", successor, "previous", t.id.Cluster())
		if err := t.id.MoveTo(successor); err != nil {
			t.life.Fatal(err)
			return
		}
		t.node.ClusterChanged()
		t.peers.Port.SetCluster(successor)
	}
}

func (t *Tracker) errSuperseded(successor string) error {
	return fmt.Errorf("this server's cluster was recovered without it as cluster %s, so its log is obsolete: move %s away, "+
		"restart the node, then run `supnode servers replace %s`", successor, t.dataDir, t.peers.Name)
}

// Node is the local node.
type Node interface {
	// Replica returns nil on an agent.
	Replica() *replica.Replica
	// HasSession reports whether the agent may still be running children.
	HasSession() bool
	// HasKeepCommands reports whether the agent runs commands that outlive its lease.
	HasKeepCommands() bool
	// LeaseLeft returns how long the agent's lease still lasts.
	LeaseLeft() time.Duration
	// ClusterChanged tells the agent that the node has moved to another cluster.
	ClusterChanged()
}

// Tracker follows a node's cluster through recoveries.
type Tracker struct {
	node      Node
	id        *identity.Identity
	dataDir   string
	peers     *peers.Client
	life      *lifetime.Lifetime
	log       hclog.Logger
	successor chan string

	siblings    chan string
	lastSibling atomic.Value // string
	foreign     foreignLease
	running     atomic.Bool // the node has an agent
}

// New returns a Tracker.
func New(n Node, id *identity.Identity, p *peers.Client, life *lifetime.Lifetime, log hclog.Logger) *Tracker {
	return &Tracker{
		node: n, id: id, dataDir: filepath.Dir(id.RaftDir()), peers: p, life: life, log: log,
		successor: make(chan string, 1), siblings: make(chan string, 1),
	}
}

// sessionPoll is how often an agent that must change clusters checks whether its session has ended.
const sessionPoll = 20 * time.Millisecond
