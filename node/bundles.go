package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/internal/feature"
	"github.com/supnode/supnode/internal/inplace"
	"github.com/supnode/supnode/node/agent/guardian"
	"github.com/supnode/supnode/node/internal/bundles"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/node/internal/routing"
	"github.com/supnode/supnode/node/leader"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// The leader's part of package bundles.
var (
	listBundleRPC   = leaderRPC[bundles.ListRequest, sup.BundleInfo]{"bundle.list", (*server).handleListBundle}
	bundlePlanRPC   = leaderRPC[bundles.PlanRequest, bundles.Plan]{"bundle.plan", (*server).handleBundlePlan}
	deleteBundleRPC = leaderRPC[sup.Digest, []sup.NodeName]{"bundle.delete",
		func(s *server, ctx context.Context, d sup.Digest) ([]sup.NodeName, error) {
			return s.bundles.Delete(ctx, d)
		}}
	bundlesRPC = leaderRPC[struct{}, []sup.BundleInfo]{"bundle.describe",
		func(s *server, ctx context.Context, _ struct{}) ([]sup.BundleInfo, error) {
			return s.bundles.Describe(ctx)
		}}
)

// bundleGrace is replaced in tests.
var bundleGrace = bundles.DefaultGrace

// PutBundle stores a tar archive, which may be compressed with zstd or gzip, as a bundle. It
// returns once a majority of the servers has it. Unless want is empty, the bundle must have that
// digest.
func (n *Node) PutBundle(ctx context.Context, archive io.Reader, want sup.Digest) (sup.BundleInfo, error) {
	return n.bundles.Upload(ctx, archive, want)
}

// RenewBundle has the effect of uploading a bundle again. It fails with not_retained if the cluster
// does not list the bundle.
func (n *Node) RenewBundle(ctx context.Context, d sup.Digest) (sup.BundleInfo, error) {
	return adapter{n}.ListBundle(ctx, bundles.ListRequest{Bundle: fsm.ListBundle{Digest: d}})
}

// DeleteBundle deletes a bundle that no supervisor uses. It returns the nodes that have not confirmed
// the deletion of its files; they delete them within an hour of running.
func (n *Node) DeleteBundle(ctx context.Context, d sup.Digest) (remaining []sup.NodeName, err error) {
	err = n.router.AtLeader(ctx, func(ctx context.Context, at routing.Target) error {
		if remaining, err = deleteBundleRPC.callAt(ctx, n, at, d); peers.IsUnsupported(err) {
			return &sup.Problem{Code: sup.CodeOlderNodes, Node: at.Name, Detail: fmt.Sprintf(
				"the leader %s cannot delete bundles: install this version of supnode on every server, then retry", at.Name)}
		}
		return err
	})
	return remaining, err
}

// OpenBundle opens the archive of a bundle, fetching it from another node if necessary.
func (n *Node) OpenBundle(ctx context.Context, d sup.Digest) (*os.File, error) {
	return n.bundles.Open(ctx, d)
}

// Bundles lists the cluster's bundles, newest first.
func (n *Node) Bundles(ctx context.Context) ([]sup.BundleInfo, error) {
	return bundlesRPC.callFor(ctx, n, feature.Bundles, "bundles", struct{}{})
}

// openBundles creates the bundle service. Without a handover, no command of this node may be running.
func (n *Node) openBundles(h *inplace.Handover) (err error) {
	c := bundles.Config{StoreDir: filepath.Join(n.cfg.DataDir, bundle.StoreDir), Grace: bundleGrace, Handover: h}
	if n.cfg.Exec.Enabled && n.cfg.Exec.Uploads != "" {
		c.CacheDir = filepath.Join(n.cfg.Exec.Uploads, string(n.cfg.Name)) // nodes on one host can share the setting
	}
	n.bundles, err = bundles.New(adapter{n}, c, n.peers, n.log.Named("bundles"))
	return err
}

func (n *Node) registerBundleHandlers() {
	n.bundles.Serve()
	listBundleRPC.serve(n, func(ctx context.Context, from sup.NodeName, q bundles.ListRequest) error {
		if !q.Bundle.Digest.Valid() {
			return errors.New("invalid digest")
		}
		return n.authorize(ctx, from, sup.RoleOperator)
	})
	deleteBundleRPC.serve(n, func(ctx context.Context, from sup.NodeName, _ sup.Digest) error {
		return n.authorize(ctx, from, sup.RoleOperator)
	})
	bundlePlanRPC.serve(n, func(ctx context.Context, from sup.NodeName, _ bundles.PlanRequest) error {
		return n.authorize(ctx, from, sup.RoleViewer)
	})
	bundlesRPC.serve(n, func(ctx context.Context, from sup.NodeName, _ struct{}) error {
		return n.authorize(ctx, from, sup.RoleViewer)
	})
}

// guardianBundles returns nil unless the node runs uploaded files.
func (n *Node) guardianBundles() guardian.Bundles {
	if n.cfg.Exec.Uploads == "" {
		return nil
	}
	return n.bundles
}

func (s *server) handleListBundle(ctx context.Context, q bundles.ListRequest) (sup.BundleInfo, error) {
	if err := (bundleCluster{s}).Barrier(ctx); err != nil {
		return sup.BundleInfo{}, err
	}
	if err := s.checkVersion(fsm.Command{ListBundle: &q.Bundle}); err != nil {
		return sup.BundleInfo{}, err
	}
	return s.bundles.List(ctx, q)
}

func (s *server) handleBundlePlan(ctx context.Context, q bundles.PlanRequest) (bundles.Plan, error) {
	if !s.node.isLeader() {
		return bundles.Plan{}, s.node.router.NotLeader()
	}
	return s.bundles.Plan(ctx, q)
}

func (a adapter) BundlePlan(ctx context.Context, q bundles.PlanRequest) (bundles.Plan, error) {
	if q.Only != "" || q.Linearizable { // not a poll
		return bundlePlanRPC.callFor(ctx, a.Node, feature.Bundles, "bundles", q)
	}
	return pollLeader(ctx, a.Node, bundlePlanRPC, q)
}

// pollLeader makes a call that every node repeats. It does not search for a leader, because the
// searches of all agents would slow down an election.
func pollLeader[Q, A any](ctx context.Context, n *Node, method leaderRPC[Q, A], q Q) (none A, err error) {
	if err := n.life.Sleep(ctx, n.peers.BackgroundPause()); err != nil {
		return none, err
	}
	if n.router.LeaderName() == "" {
		return none, n.router.NotLeader()
	}
	return method.callFor(ctx, n, feature.Bundles, "bundles", q)
}

func (a adapter) ListBundle(ctx context.Context, q bundles.ListRequest) (sup.BundleInfo, error) {
	return listBundleRPC.callFor(ctx, a.Node, feature.Bundles, "bundles", q)
}

func (a adapter) ListedBundles() (listed []*fsm.Bundle, isServer bool) {
	s := a.server()
	if s != nil {
		s.replica.FSM.View(func(state *fsm.State) { listed = state.Bundles() })
	}
	return listed, s != nil
}

func (a adapter) IsServer(name sup.NodeName) bool { return a.isServer(name) }

func (a adapter) LeaseIsLate() bool {
	status, lease := a.agent.Status(), a.peers.Lease()
	// Renewals are sent every H, and an idle leader delays them by up to H more (L1).
	return status.Live && status.Deadline-a.clock.Now() < min(lease.TTL/2, lease.TTL-lease.H*5/2)
}

func (a adapter) IssueTicket(owner sup.NodeName, serve func(net.Conn)) (string, error) {
	return a.ports.IssueTicket(owner, serve)
}

// bundleCluster implements bundles.Cluster.
type bundleCluster struct{ *server }

func (c bundleCluster) View(read func(*fsm.State)) { c.replica.FSM.View(read) }
func (c bundleCluster) VoterIDs() []raft.ServerID  { return c.replica.VoterIDs() }

func (c bundleCluster) Barrier(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, request.LeaderTimeout(ctx))
	defer cancel()
	if !c.election.Barrier(ctx) {
		return c.node.router.NotLeader()
	}
	return nil
}

func (c bundleCluster) Commit(ctx context.Context, cmd fsm.Command, check func() error) error {
	return c.members.Exclusive(ctx, func() error {
		lead := c.election.Leadership() // before the check, which another leader could invalidate
		if lead == nil {
			return c.node.router.NotLeader()
		}
		if err := check(); err != nil {
			return err
		}
		// Hold the lock until the command commits or leadership ends, even if the client leaves.
		res, err := lead.Driver.Ask(context.WithoutCancel(ctx), cmd)
		if errors.Is(err, leader.ErrOver) {
			return fmt.Errorf("%w: %w", rpc.ErrOutcomeUnknown, err)
		} else if err != nil {
			return err
		}
		return orNil(res.Problem)
	})
}
