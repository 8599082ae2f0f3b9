// Package bundles replicates bundles among the servers and distributes them to the nodes that run
// commands (docs/internals/protocol.md, Bundles).
//
// All transfers are pulls. The leader asks nodes to fetch a bundle when a request waits for it.
// Otherwise each node polls the leader for its plan, fetches what it lacks and deletes the rest.
package bundles

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/host/diskspace"
	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/node/internal/consensus/voters"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// maxTransfers bounds the concurrent fetches and unpacks of a node.
	maxTransfers = 4
	// maxUploads bounds the concurrent uploads to a node.
	maxUploads = 8
	// idleTimeout ends a transfer that makes no progress.
	idleTimeout = 15 * time.Second
	// stallTimeout is how long the leader waits for a node that makes no progress.
	stallTimeout = 30 * time.Second
	// verifyInterval is how often each archive is read to find damage.
	verifyInterval = 24 * time.Hour
	// planInterval is how often a node polls the leader.
	planInterval = 3 * time.Second
)

// DefaultGrace is how long unused bundles, archives and trees are kept. Only tests change it.
var DefaultGrace = time.Hour

// Config configures a Service.
type Config struct {
	StoreDir string
	CacheDir string        // empty if the node does not run uploaded files
	Grace    time.Duration // see DefaultGrace

	Handover *inplace.Handover // nil unless commands have survived a restart in place
}

// Service is the bundle service of one node.
type Service struct {
	host  *service.Host
	peers *peers.Client
	log   hclog.Logger
	grace time.Duration
	store *bundle.Store
	cache *bundle.Cache // nil without exec.uploads

	leaderMethods
	reports reports

	ctx       context.Context // canceled by Close
	cancel    context.CancelFunc
	work      sync.WaitGroup
	transfers chan struct{} // semaphore
	uploads   chan struct{} // semaphore
	progress  atomic.Int64  // bytes fetched or unpacked so far

	mu       sync.Mutex // guards the fields below, and orders work.Go before Close
	jobs     map[task]*job
	failures map[task]failure   // of the last attempt
	starting map[sup.Digest]int // the children that wait for each tree
}

// New opens the node's store and cache.
func New(h *service.Host, c Config) (_ *Service, err error) {
	s := &Service{
		host: h, peers: h.Peers, log: h.Log.Named("bundles"), grace: c.Grace,
		jobs: map[task]*job{}, failures: map[task]failure{}, starting: map[sup.Digest]int{},
		transfers: make(chan struct{}, maxTransfers), uploads: make(chan struct{}, maxUploads),
	}
	s.reports.unpacked, s.reports.prefetching = map[sup.NodeName][]sup.Digest{}, map[sup.NodeName][]sup.Digest{}
	s.initLeaderMethods()
	if s.store, err = bundle.OpenStore(c.StoreDir); err != nil {
		return nil, fmt.Errorf("open the bundle store: %w", err)
	}
	if c.Handover != nil {
		s.store.Resume()
	}
	switch {
	case c.CacheDir == "":
	case c.Handover != nil:
		s.cache, err = bundle.ReopenCache(c.CacheDir, c.Handover.Copies)
	default:
		s.cache, err = bundle.OpenCache(c.CacheDir)
	}
	if err != nil {
		return nil, fmt.Errorf("exec.uploads: %w", err)
	}
	if s.store.Reclaim = s.reclaim; s.cache != nil {
		s.cache.Reclaim = s.reclaim
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s, nil
}

// Hooks returns the service's hooks. They omit Close, which the node must call before it stops Raft.
func (s *Service) Hooks() service.Hooks {
	return service.Hooks{
		Serve: s.serve, Run: s.run,
		Lead: func(ctx context.Context, server service.Server) { s.Leader(server).collectUnused(ctx) },
		Blocks: func(ctx context.Context, server service.Server, m voters.Move) string {
			return s.Leader(server).blocks(ctx, m)
		},
		Problems: []service.ProblemKind{service.LocalProblem(health.Bundle, s.Problems)},
	}
}

// listedBundles reads the local replica. isServer is false if there is none.
func (s *Service) listedBundles() (listed []*fsm.Bundle, isServer bool) {
	server := s.host.Server()
	if server != nil {
		server.View(func(state *fsm.State) { listed = state.Bundles() })
	}
	return listed, server != nil
}

// Close cancels all transfers and waits for them.
func (s *Service) Close() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.work.Wait()
}

// Upload stores an archive and returns once the bundle is listed. Unless want is empty, the archive
// must have that digest.
func (s *Service) Upload(ctx context.Context, archive io.Reader, want sup.Digest) (sup.BundleInfo, error) {
	select {
	case s.uploads <- struct{}{}:
		defer func() { <-s.uploads }()
	default:
		return sup.BundleInfo{}, &sup.Problem{
			Code: sup.CodeBusy, Bound: maxUploads, Detail: "this node is already receiving too many bundles; try again",
		}
	}
	got, err := s.store.Put(bundle.Reviewed(s.paced(archive)), want)
	switch {
	case errors.Is(err, bundle.ErrInvalid):
		return sup.BundleInfo{}, sup.InvalidSpec([]sup.FieldError{{Location: "body", Message: err.Error()}})
	case errors.Is(err, bundle.ErrTooLarge):
		return sup.BundleInfo{}, &sup.Problem{Code: sup.CodePayloadTooLarge, Bound: bundle.MaxSize, Detail: err.Error()}
	case errors.Is(err, diskspace.ErrNoSpace) || errors.Is(err, syscall.ENOSPC):
		return sup.BundleInfo{}, &sup.Problem{Code: sup.CodeQuotaExceeded, Node: s.peers.Name, Bound: diskspace.Reserve,
			Detail: fmt.Sprintf(
				"node %s cannot store the bundle: %s; free some space, for example with supnode bundles rm, or use another node with --addr",
				s.peers.Name, err)}
	case err != nil:
		return sup.BundleInfo{}, err
	}
	uploader := &peers.Server{Name: s.peers.Name, Addr: s.peers.Port.Advertise()}
	return s.list.Call(ctx, listRequest{Bundle: fsm.ListBundle(got), Uploader: uploader})
}

// Open opens the archive of a listed bundle, fetching it if it is missing or damaged. It fails with
// not_retained only if the bundle is gone, because a backup then continues without it.
func (s *Service) Open(ctx context.Context, d sup.Digest) (*os.File, error) {
	switch err := s.await(ctx, task{digest: d}); {
	case errors.As(err, &goneError{}):
		return nil, &sup.Problem{Code: sup.CodeNotRetained, Detail: err.Error()}
	case err != nil:
		return nil, &sup.Problem{
			Code:   sup.CodeNodeUnreachable,
			Detail: fmt.Sprintf("node %s cannot fetch the bundle: %s", s.peers.Name, err),
		}
	}
	return s.store.Open(d)
}

// Acquire implements guardian.Bundles.
func (s *Service) Acquire(ctx context.Context, d sup.Digest) (release func(), err error) {
	t := task{digest: d, unpack: true}
	if release = s.cache.Use(d); release != nil {
		if s.cache.Damage(d) != nil {
			_ = s.await(ctx, t) // it logs a failure, and the command may not need what is missing
		}
		return release, nil
	}
	s.countStart(d, 1)
	defer s.countStart(d, -1)
	if err = s.await(ctx, t); errors.Is(err, diskspace.ErrNoSpace) { // it may have begun in the background
		err = s.await(ctx, t)
	}
	if err != nil {
		return nil, err
	}
	if release = s.cache.Use(d); release == nil {
		return nil, fmt.Errorf("bundle %s was removed from exec.uploads", d.Short())
	}
	return release, nil
}

// countStart changes the number of children that wait for a tree, and returns it.
func (s *Service) countStart(d sup.Digest, change int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.starting[d] += change; s.starting[d] == 0 {
		delete(s.starting, d)
	}
	return s.starting[d]
}

// Dir implements guardian.Bundles. A damaged tree counts as missing, since Acquire would repair it.
func (s *Service) Dir(d sup.Digest) (string, bool) {
	dir, exists := s.cache.Dir(d)
	return dir, exists && s.cache.Damage(d) == nil
}

// Copy implements guardian.Bundles.
func (s *Service) Copy(ctx context.Context, d sup.Digest, uid, gid int) (string, func() error, error) {
	return s.cache.Copy(ctx, d, uid, gid)
}
