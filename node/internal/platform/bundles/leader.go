package bundles

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/node/internal/consensus/voters"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/service"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// maxAgentSources bounds the agents at which a node looks for a bundle that no server provides.
const maxAgentSources = 16

// Leader is the part of the service that runs on the leader.
type Leader struct {
	*reports
	local  *Service
	server service.Server
}

// reports is what a leader remembers between calls.
type reports struct {
	mu       sync.Mutex // guards the fields below
	uses     map[sup.Digest]*fsm.BundleUse
	usesAt   time.Time
	unpacked map[sup.NodeName][]sup.Digest // as last reported
	// prefetching lists the bundles of the current calls of Prefetch, so that a node does not delete
	// one of a request's trees to make room for another.
	prefetching map[sup.NodeName][]sup.Digest
}

// Leader returns the service's part on a server.
func (s *Service) Leader(server service.Server) *Leader { return &Leader{&s.reports, s, server} }

// commit proposes a command while the servers cannot change. check may be nil.
func (l *Leader) commit(ctx context.Context, cmd fsm.Command, check func() error) error {
	_, err := l.server.Propose(ctx, service.Proposal{Command: cmd, LockServers: true, Check: check})
	return err
}

// listRequest asks the leader to replicate and list a bundle.
type listRequest struct {
	Bundle fsm.ListBundle `cbor:"1,keyasint"`
	// Uploader has the archive. If it is nil, the bundle must be listed already.
	Uploader *peers.Server `cbor:"2,keyasint,omitempty"`
}

// list makes the voters fetch a bundle and lists it once a majority has.
func (l *Leader) list(ctx context.Context, q listRequest) (info sup.BundleInfo, err error) {
	d := q.Bundle.Digest
	if q.Uploader != nil && !d.Valid() {
		return info, errInvalidDigest
	}
	if err := l.server.Barrier(ctx); err != nil {
		return info, err
	}
	if err := l.server.CheckVersion(fsm.Command{ListBundle: &q.Bundle}); err != nil { // before any server is asked to fetch
		return info, err
	}
	req := syncRequest{Bundle: fsm.Bundle{Digest: d}, Sources: l.sources()}
	if q.Uploader != nil {
		req.Sources = slices.Insert(req.Sources, 0, *q.Uploader)
	} else if b := l.lookup(d); b != nil {
		q.Bundle.Size, q.Bundle.Entries = b.Size, b.Entries
	} else {
		return info, &sup.Problem{Code: sup.CodeNotRetained, Detail: fsm.NotUploaded(d)}
	}
	if err := l.replicate(ctx, req); err != nil {
		return info, err
	}
	err = l.commit(ctx, fsm.Command{ListBundle: &q.Bundle}, func() error {
		ids := l.server.VoterIDs()
		enough := func(h voters.Holdings) bool { return h.Majority(d, ids) }
		if !enough(l.holdings(ctx, ids, []sup.Digest{d}, enough)) {
			return &sup.Problem{Code: sup.CodeBusy, Detail: "the servers changed during the upload; try again"}
		}
		return nil
	})
	if b := l.lookup(d); err == nil && b != nil {
		info = describe(b)
	}
	return info, err
}

// replicate returns once a majority of the voters has stored a bundle. The others continue to fetch it.
func (l *Leader) replicate(ctx context.Context, q syncRequest) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ids := l.server.VoterIDs()
	results := make(chan error, len(ids))
	for _, id := range ids {
		wg.Go(func() { results <- l.push(ctx, l.local.peers.Server(rpc.NodeOf(id)), q) })
	}
	var stored int
	var reasons []string
	for range ids {
		if err := <-results; err != nil {
			reasons = append(reasons, err.Error())
		} else if stored++; 2*stored > len(ids) {
			return nil
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	slices.Sort(reasons)
	return &sup.Problem{Code: sup.CodeNodeUnreachable, Detail: fmt.Sprintf(
		"only %d of %d servers stored the bundle, but a majority must: %s", stored, len(ids), strings.Join(reasons, "; "))}
}

// push waits until a node has performed a task, has failed or has stalled.
func (l *Leader) push(ctx context.Context, to peers.Server, q syncRequest) error {
	s := l.local
	for progress, since := int64(-1), time.Now(); time.Since(since) < stallTimeout; {
		var reply syncReply
		callCtx, cancel := context.WithTimeout(ctx, s.peers.Port.Timeout(stallTimeout))
		err := s.peers.Port.Call(callCtx, to.Addr, to.Name, methodSync, q, &reply)
		switch cancel(); {
		case err != nil:
			return fmt.Errorf("%s: %s", to.Name, peers.Describe(err))
		case reply.Failure != "":
			return fmt.Errorf("%s: %s", to.Name, reply.Failure)
		case reply.Done:
			return nil
		case reply.Progress != progress:
			progress, since = reply.Progress, time.Now()
		}
	}
	return fmt.Errorf("%s: no progress for %s", to.Name, stallTimeout)
}

// Prefetch waits until the nodes that could run the starts have unpacked their bundles. It skips
// nodes that fail or stall; they fetch the bundle when they need it.
func (l *Leader) Prefetch(ctx context.Context, starts []fsm.Start) {
	needs := map[peers.Server][]*fsm.Bundle{}
	for _, st := range starts {
		for _, d := range st.Spec.Bundles() {
			b := l.lookup(d)
			for _, n := range st.Nodes {
				if to := (peers.Server{Name: n.Name, Addr: n.Addr}); b != nil && !slices.Contains(needs[to], b) {
					needs[to] = append(needs[to], b)
				}
			}
		}
	}
	peers.FanOut(slices.Collect(maps.Keys(needs)), func(to peers.Server) error {
		defer l.protect(to.Name, digestsOf(needs[to]))()
		for _, b := range needs[to] {
			if err := l.push(ctx, to, syncRequest{Bundle: *b, Unpack: true, Sources: l.sources()}); err != nil {
				l.local.log.Debug("node did not unpack bundle", "bundle", b.Digest, "error", err)
				return err
			}
			l.mu.Lock()
			if !slices.Contains(l.unpacked[to.Name], b.Digest) {
				l.unpacked[to.Name] = append(l.unpacked[to.Name], b.Digest)
			}
			l.mu.Unlock()
		}
		return nil
	})
}

// protect adds bundles to a node's plan until release is called.
func (l *Leader) protect(node sup.NodeName, digests []sup.Digest) (release func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.prefetching[node] = append(l.prefetching[node], digests...)
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, d := range digests {
			i := slices.Index(l.prefetching[node], d)
			l.prefetching[node] = slices.Delete(l.prefetching[node], i, i+1)
		}
		if len(l.prefetching[node]) == 0 {
			delete(l.prefetching, node)
		}
	}
}

// holdings asks servers which of the bundles they have, until all have answered or enough, unless it
// is nil, returns true.
func (l *Leader) holdings(
	ctx context.Context, ids []raft.ServerID, digests []sup.Digest, enough func(voters.Holdings) bool,
) voters.Holdings {
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithTimeout(ctx, 2*l.local.peers.CallTimeout())
	defer cancel()
	replies, p := make(chan heldReply, len(ids)), l.local.peers
	for _, id := range ids {
		wg.Go(func() {
			var reply heldReply
			if name := rpc.NodeOf(id); p.Port.Call(ctx, p.Book.Addr(name), name, methodHeld, digests, &reply) != nil {
				replies <- heldReply{}
				return
			}
			replies <- reply
		})
	}
	h := voters.Holdings{}
	for range ids {
		if reply := <-replies; slices.Contains(ids, reply.Server) { // an emptied server has another ID
			h[reply.Server] = map[sup.Digest]bool{}
			for _, d := range reply.Digests {
				h[reply.Server][d] = true
			}
		}
		if enough != nil && enough(h) {
			break
		}
	}
	return h
}

// blocks returns the reason that a change of the servers must wait for bundles, or "".
func (l *Leader) blocks(ctx context.Context, m voters.Move) string {
	var listed []sup.Digest
	l.server.View(func(s *fsm.State) { listed = digestsOf(s.Bundles()) })
	if len(listed) == 0 || m == (voters.Move{}) {
		return ""
	}
	ids := l.server.VoterIDs()
	asked := ids
	if m.Vote != "" {
		asked = append(slices.Clone(ids), m.Vote)
	}
	return l.holdings(ctx, asked, listed, nil).Blocks(m, listed, ids)
}

func digestsOf(list []*fsm.Bundle) (digests []sup.Digest) {
	for _, b := range list {
		digests = append(digests, b.Digest)
	}
	return digests
}

func (l *Leader) lookup(d sup.Digest) (b *fsm.Bundle) {
	l.server.View(func(s *fsm.State) { b = s.Bundle(d) })
	return b
}

// sources returns the live servers and then some agents, shuffled to spread the load.
func (l *Leader) sources() []peers.Server {
	var servers, agents []peers.Server
	l.server.View(func(s *fsm.State) {
		for n := range s.Nodes() {
			if at := (peers.Server{Name: n.Name, Addr: n.Addr}); n.Live() && n.Voter {
				servers = append(servers, at)
			} else if n.Live() {
				agents = append(agents, at)
			}
		}
	})
	for _, list := range [][]peers.Server{servers, agents} {
		rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	}
	return append(servers, agents[:min(len(agents), maxAgentSources)]...)
}

// currentUses returns State.BundleUses, at most maxAge old. It requires l.mu.
func (l *Leader) currentUses(maxAge time.Duration) map[sup.Digest]*fsm.BundleUse {
	if time.Since(l.usesAt) >= maxAge {
		l.server.View(func(s *fsm.State) {
			l.uses = s.BundleUses()
			maps.DeleteFunc(l.unpacked, func(name sup.NodeName, _ []sup.Digest) bool { return s.Node(name) == nil || !s.Node(name).Live() })
		})
		l.usesAt = time.Now()
	}
	return l.uses
}

// plan answers a PlanRequest.
func (l *Leader) plan(ctx context.Context, q PlanRequest) (p Plan, err error) {
	maxAge := min(planInterval, l.local.grace/10)
	if p.Settled = q.Settle; q.Settle {
		err = l.settle(ctx)
	} else if q.Linearizable {
		maxAge, err = 0, l.server.Barrier(ctx)
	}
	if err != nil {
		return p, err
	}
	if l.server.View(func(s *fsm.State) { p.Bundles = s.Bundles() }); len(p.Bundles) == 0 {
		return p, nil
	}
	if q.Only != "" {
		p.Sources = l.sources()
		p.Bundles = slices.DeleteFunc(slices.Clone(p.Bundles), func(b *fsm.Bundle) bool { return b.Digest != q.Only })
		return p, nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unpacked[q.Node] = slices.Clone(q.Unpacked[:min(len(q.Unpacked), fsm.MaxBundles)])
	p.Unpack = slices.Clone(l.prefetching[q.Node])
	for d, use := range l.currentUses(maxAge) {
		if p.bundle(d) == nil { // deleted, although the previous revision names it
			continue
		}
		if p.Keep = append(p.Keep, d); use.Nodes[q.Node] {
			p.Unpack = append(p.Unpack, d)
		}
	}
	lacks := func(d sup.Digest) bool { return !slices.Contains(q.Unpacked, d) }
	if q.Server || slices.ContainsFunc(p.Unpack, lacks) { // listing the sources visits every node
		p.Sources = l.sources()
	}
	if !q.Server {
		p.Bundles = slices.DeleteFunc(slices.Clone(p.Bundles), func(b *fsm.Bundle) bool { return !slices.Contains(p.Unpack, b.Digest) })
	}
	return p, nil
}

// Has reports whether a node had unpacked a bundle at its last report.
func (l *Leader) Has(node sup.NodeName, d sup.Digest) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Contains(l.unpacked[node], d)
}

// describe lists the bundles, newest first.
func (l *Leader) describe(ctx context.Context, _ struct{}) (all []sup.BundleInfo, err error) {
	if err := l.server.Barrier(ctx); err != nil {
		return nil, err
	}
	var listed []*fsm.Bundle
	if l.server.View(func(s *fsm.State) { listed = s.Bundles() }); len(listed) == 0 {
		return nil, nil
	}
	ids := l.server.VoterIDs()
	held, unpacked := l.holdings(ctx, ids, digestsOf(listed), nil), map[sup.Digest]int{}
	l.mu.Lock()
	defer l.mu.Unlock()
	uses := l.currentUses(0)
	for _, digests := range l.unpacked {
		for _, d := range digests {
			unpacked[d]++
		}
	}
	for _, b := range listed {
		info := describe(b)
		for _, id := range ids {
			if held[id][b.Digest] {
				info.Servers = append(info.Servers, rpc.NodeOf(id))
			}
		}
		if info.Unpacked = unpacked[b.Digest]; uses[b.Digest] != nil {
			info.Users = slices.Clone(uses[b.Digest].Users)
		}
		all = append(all, info)
	}
	slices.SortStableFunc(all, func(a, b sup.BundleInfo) int { return b.UploadedAt.Compare(a.UploadedAt) })
	return all, nil
}

func describe(b *fsm.Bundle) sup.BundleInfo {
	return sup.BundleInfo{Digest: b.Digest, Size: b.Size, Entries: b.Entries, UploadedAt: time.Unix(0, b.Wall).UTC()}
}

// collectUnused unlists unused bundles periodically until ctx is done.
func (l *Leader) collectUnused(ctx context.Context) {
	const scansPerGrace = 6
	tick := time.NewTicker(min(time.Minute, l.local.grace/scansPerGrace)) // a restart ends the leadership, so begin early
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			tick.Reset(l.local.grace / scansPerGrace)
		}
		health.Report(ctx, "remove unused bundles from the cluster's list", l.collect(ctx))
	}
}

func (l *Leader) collect(ctx context.Context) error {
	var image *fsm.Image
	l.server.View(func(s *fsm.State) {
		if len(s.Bundles()) > 0 {
			image = s.Capture()
		}
	})
	if image == nil {
		return nil
	}
	unused := image.UnusedBundles(int64(l.local.grace))
	if unused == nil {
		return nil
	}
	l.local.log.Info("deleting unused bundles", "bundles", len(unused.Digests))
	return l.commit(ctx, fsm.Command{UnlistBundles: unused}, nil)
}
