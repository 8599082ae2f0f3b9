package bundles

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

// Methods that the leader calls.
const (
	methodSync = "bundle.sync" // syncRequest → syncReply
	methodHeld = "bundle.held" // []Digest → heldReply
)

const (
	// syncWait is how long methodSync waits before it reports progress.
	syncWait = time.Second
	// retryDelay is the pause before a failed background task is repeated.
	retryDelay = 10 * time.Second
)

// PlanRequest asks the leader which bundles a node needs.
type PlanRequest struct {
	Node     sup.NodeName `cbor:"1,keyasint,omitempty"`
	Unpacked []sup.Digest `cbor:"2,keyasint,omitempty"` // the node's trees
	Only     sup.Digest   `cbor:"3,keyasint,omitempty"` // if set, only this bundle is looked up
	Server   bool         `cbor:"4,keyasint,omitempty"` // the node needs every archive
	// Linearizable is set only when it matters, because such a read costs a commit.
	Linearizable bool `cbor:"5,keyasint,omitempty"`
	// Settle makes the read also wait for the listings in progress; see Leader.settle.
	Settle bool `cbor:"6,keyasint,omitempty" since:"5"`
}

// Plan tells a node which bundles to fetch and to keep.
type Plan struct {
	Bundles []*fsm.Bundle  `cbor:"1,keyasint,omitempty"`           // those that the node needs, sorted by digest
	Unpack  []sup.Digest   `cbor:"2,keyasint,omitempty"`           // trees that the node may have to run
	Keep    []sup.Digest   `cbor:"3,keyasint,omitempty"`           // current and previous trees
	Sources []peers.Server `cbor:"4,keyasint,omitempty"`           // where to fetch, in order
	Settled bool           `cbor:"5,keyasint,omitempty" since:"5"` // repeats Settle, which nodes of formats 10 and 11 check
}

func (p *Plan) bundle(d sup.Digest) *fsm.Bundle {
	if i, found := slices.BinarySearchFunc(p.Bundles, d, func(b *fsm.Bundle, d sup.Digest) int { return cmp.Compare(b.Digest, d) }); found {
		return p.Bundles[i]
	}
	return nil
}

type syncRequest struct {
	Bundle  fsm.Bundle     `cbor:"1,keyasint"`
	Unpack  bool           `cbor:"2,keyasint,omitempty"`
	Sources []peers.Server `cbor:"3,keyasint,omitempty"`
}

type syncReply struct {
	Done     bool   `cbor:"1,keyasint,omitempty"`
	Failure  string `cbor:"2,keyasint,omitempty"`
	Progress int64  `cbor:"3,keyasint,omitempty"` // changes while the node works on any bundle
}

type heldReply struct {
	Server  raft.ServerID `cbor:"1,keyasint"`
	Digests []sup.Digest  `cbor:"2,keyasint,omitempty"`
}

func (s *Service) serveSync(ctx context.Context, _ sup.NodeName, q syncRequest) (any, error) {
	if !q.Bundle.Digest.Valid() {
		return nil, errInvalidDigest
	}
	return s.sync(ctx, q), nil
}

// sync starts a task for the leader and waits briefly for it.
func (s *Service) sync(ctx context.Context, q syncRequest) syncReply {
	t := task{q.Bundle.Digest, q.Unpack}
	switch {
	case t.unpack && s.cache == nil:
		return syncReply{Failure: "exec.uploads is not set"}
	case t.unpack && s.isUnpacked(t.digest) && s.cache.Damage(t.digest) == nil:
		return syncReply{Done: true}
	}
	j := s.start(t, &Plan{Bundles: []*fsm.Bundle{&q.Bundle}, Sources: q.Sources})
	select {
	case <-j.done:
		if j.err != nil {
			return syncReply{Failure: fsm.KeptText(j.err.Error())}
		}
		return syncReply{Done: true}
	case <-ctx.Done():
	case <-time.After(syncWait):
	}
	return syncReply{Progress: s.progress.Load()}
}

// held returns those of the bundles that this node has. The leader relies on the answer, so they
// count as offered.
func (s *Service) held(digests []sup.Digest) heldReply {
	digests = slices.Clone(digests[:min(len(digests), fsm.MaxBundles)])
	return heldReply{s.peers.ID(), slices.DeleteFunc(digests, func(d sup.Digest) bool { return !s.store.Offer(d) })}
}

// run keeps the node's archives and trees in line with the leader's plan until ctx is done.
func (s *Service) run(ctx context.Context) {
	for range poll.Every(ctx, min(planInterval, s.grace)) {
		if listed, _ := s.listedBundles(); len(listed) > 0 || s.cache != nil || len(s.store.OfferedBefore(time.Now())) > 0 {
			if err := s.follow(ctx); err != nil && ctx.Err() == nil {
				s.log.Debug("cannot update bundles", "error", err)
			}
		}
		if unverified := s.store.Unverified(time.Now().Add(-verifyInterval)); len(unverified) > 0 {
			s.verify(unverified[0]) // one at a time, to spread the load after a start
		}
	}
}

// verify reports whether the store has an intact archive. It discards a damaged one, so that it is
// fetched again.
func (s *Service) verify(d sup.Digest) bool {
	return s.readArchive(d, func(f *os.File) error { return s.store.Verify(d, f, s.count) }) == nil
}

func (s *Service) follow(ctx context.Context) error {
	q := PlanRequest{Node: s.peers.Name}
	listed, isServer := s.listedBundles()
	if q.Server = isServer; s.cache != nil {
		q.Unpacked = s.cache.Digests()
	}
	// The leader lists a bundle within the grace period after it was offered. An archive that was
	// offered before the cutoff and is unlisted after now will therefore not be listed.
	cutoff := time.Now().Add(-s.grace)
	local := Plan{Bundles: listed}
	expired := slices.DeleteFunc(s.store.OfferedBefore(cutoff), func(d sup.Digest) bool {
		return local.bundle(d) != nil || !isServer && slices.Contains(q.Unpacked, d)
	})
	q.Linearizable = isServer && len(expired) > 0
	plan, err := s.FetchPlan(ctx, q)
	if err != nil {
		return err
	}
	for _, b := range plan.Bundles {
		if isServer && !s.store.Has(b.Digest) {
			s.retry(task{digest: b.Digest}, &plan)
		}
	}
	for _, d := range plan.Unpack {
		if s.cache != nil && !s.isUnpacked(d) {
			s.retry(task{d, true}, &plan)
		}
	}
	for _, d := range q.Unpacked {
		if !slices.Contains(plan.Keep, d) {
			err = errors.Join(err, s.cache.Remove(d, cutoff))
		}
	}
	for _, d := range expired {
		if plan.bundle(d) == nil {
			err = errors.Join(err, s.store.Remove(d, cutoff))
		}
	}
	health.Report(ctx, "delete unused bundles", err)
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.failures, func(t task, _ failure) bool { return plan.bundle(t.digest) == nil })
	return err
}

// retry starts a task unless it has failed recently.
func (s *Service) retry(t task, plan *Plan) {
	s.mu.Lock()
	last := s.failures[t]
	s.mu.Unlock()
	if time.Since(last.at) >= retryDelay {
		s.start(t, plan)
	}
}

// Problems explains why this node lacks the archives or the trees that it needs.
func (s *Service) Problems() (problems []string) {
	listed, _ := s.listedBundles()
	needed := Plan{Bundles: listed}
	s.mu.Lock()
	failures := maps.Clone(s.failures)
	// The node retries a tree for as long as it may have to run it.
	maps.DeleteFunc(failures, func(t task, f failure) bool {
		return t.unpack && s.jobs[t] == nil && time.Since(f.at) > 2*retryDelay+planInterval
	})
	s.mu.Unlock()
	for t, f := range failures {
		if t.unpack || needed.bundle(t.digest) != nil && !s.store.Has(t.digest) {
			problems = append(problems, f.err.Error())
		}
	}
	slices.Sort(problems)
	problems = slices.Compact(problems)
	return problems[:min(len(problems), maxReasons)]
}
