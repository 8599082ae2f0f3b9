package bundles

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/node/internal/consensus/voters"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

const (
	grace = 100 // in units of the simulated clock
	seeds = 1000
	steps = 400
)

// A mutant omits one safeguard.
type mutant string

var mutants = []mutant{
	"list without a majority", "change servers while listing", "promote without bundles", "remove without bundles",
	"unlist touched bundles", "delete offered archives", "delete after a stale read", "report without offering",
	"discard during a listing",
}

type server struct {
	id          raft.ServerID
	offered     map[sup.Digest]int64 // the archives on its disk
	down, wiped bool

	// The read on which it will base deletions.
	listed []sup.Digest
	cutoff int64
}

type world struct {
	rng    *rand.Rand
	mutant mutant
	now    int64
	state  *fsm.State

	servers []*server
	voters  []raft.ServerID
	pending *fsm.Command       // proposed by the leader, which holds the membership lock meanwhile
	scan    *fsm.UnlistBundles // not proposed yet
	stale   []sup.Digest       // the list at some earlier time
}

func pick[T any](w *world, from []T) T { return from[w.rng.IntN(len(from))] }

func (w *world) anyDigest() sup.Digest {
	return sup.Digest(sup.DigestPrefix + strings.Repeat(pick(w, []string{"1", "2"}), 64))
}

func (w *world) apply(c fsm.Command) {
	w.state.Apply(w.state.Index()+1, fsm.Entry{Clock: w.now, Commands: []fsm.Command{c}})
}

func (w *world) listed() (digests []sup.Digest) {
	for _, b := range w.state.Bundles() {
		digests = append(digests, b.Digest)
	}
	return digests
}

func (w *world) newServer() *server {
	s := &server{id: raft.ServerID(fmt.Sprint("n", w.now, "-", w.rng.Uint32())), offered: map[sup.Digest]int64{}}
	w.servers = append(w.servers, s)
	return s
}

// holdings asks the servers that are up which of the bundles they have.
func (w *world) holdings(digests ...sup.Digest) voters.Holdings {
	h := voters.Holdings{}
	for _, s := range w.servers {
		if s.down || s.wiped {
			continue
		}
		h[s.id] = map[sup.Digest]bool{}
		for _, d := range digests {
			if _, h[s.id][d] = s.offered[d]; h[s.id][d] && w.mutant != "report without offering" {
				s.offered[d] = w.now
			}
		}
	}
	return h
}

// minorityWiped reports whether most of the given voters have their disks.
func (w *world) minorityWiped(ids []raft.ServerID) bool {
	return !voters.IsLost(ids, func(id raft.ServerID) bool {
		return slices.ContainsFunc(w.servers, func(s *server) bool { return s.id == id && s.wiped })
	})
}

var actions = []func(*world, *server){
	func(w *world, s *server) { // an upload, or a fetch for the leader or in the background
		if !s.down && !s.wiped {
			s.offered[w.anyDigest()] = w.now
		}
	},
	func(w *world, _ *server) {
		d := w.anyDigest()
		if h := w.holdings(d); w.pending == nil && (h.Majority(d, w.voters) || w.mutant == "list without a majority") {
			w.pending = &fsm.Command{ListBundle: &fsm.ListBundle{Digest: d}}
		}
	},
	func(w *world, _ *server) { // the proposal commits, or is lost with its leader
		if w.pending != nil && w.rng.IntN(5) > 0 {
			w.apply(*w.pending)
		}
		w.pending = nil
	},
	func(w *world, _ *server) { // a proposal does not outlast the grace period
		if w.pending == nil {
			w.now += pick(w, []int64{1, grace + 1})
			w.apply(fsm.Command{Tick: &fsm.Tick{}})
		}
	},
	func(w *world, _ *server) {
		template := &sup.ChildSpec{Behavior: sup.ExecBehavior, Args: sup.Args(sup.ExecArgs{Command: "./app", Bundle: w.anyDigest()})}
		spec := sup.Spec{Name: "app", Strategy: sup.SimpleOneForOne, ChildTemplate: template}
		w.apply(fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: spec.WithDefaults()}})
	},
	func(w *world, _ *server) {
		w.apply(fsm.Command{StopSupervisor: &fsm.StopSupervisor{Name: "app"}})
		w.apply(fsm.Command{PurgeSupervisor: &fsm.PurgeSupervisor{Name: "app"}})
	},
	func(w *world, _ *server) {
		if w.scan = w.state.Capture().UnusedBundles(grace); w.scan != nil && w.mutant == "unlist touched bundles" {
			w.scan.Before = math.MaxInt64
		}
	},
	func(w *world, _ *server) {
		if w.scan != nil {
			w.apply(fsm.Command{UnlistBundles: w.scan})
		}
	},
	func(w *world, s *server) {
		if s.listed, s.cutoff = w.listed(), w.now-grace; w.mutant == "delete after a stale read" {
			s.listed, w.stale = w.stale, s.listed
		}
	},
	func(w *world, s *server) {
		for d, at := range s.offered {
			if !slices.Contains(s.listed, d) && (at < s.cutoff || w.mutant == "delete offered archives") {
				delete(s.offered, d)
			}
		}
	},
	func(w *world, _ *server) { // the scan of bundles rm
		w.scan, _ = w.state.Capture().DeleteBundle(w.anyDigest())
	},
	func(w *world, s *server) { // a request to discard, whose read waits for the membership lock
		if w.pending == nil || w.mutant == "discard during a listing" {
			w.now++
			s.listed, s.cutoff = w.listed(), w.now
		}
	},
	(*world).changeServers,
	func(w *world, s *server) { s.down = w.rng.IntN(3) == 0 },
	func(w *world, s *server) {
		if !s.wiped && w.rng.IntN(4) == 0 {
			if s.wiped = true; w.minorityWiped(w.voters) {
				clear(s.offered)
			} else {
				s.wiped = false
			}
		}
	},
}

// changeServers promotes s, or removes it and starts an empty server in its place.
func (w *world) changeServers(s *server) {
	move, next, unguarded := voters.Move{Vote: s.id}, append(slices.Clone(w.voters), s.id), w.mutant == "promote without bundles"
	if slices.Contains(w.voters, s.id) || s.wiped {
		move, unguarded = voters.Move{Remove: s.id}, w.mutant == "remove without bundles"
		next = slices.DeleteFunc(next, func(id raft.ServerID) bool { return id == s.id })
	}
	if len(next) == 0 || !w.minorityWiped(next) || w.pending != nil && w.mutant != "change servers while listing" {
		return
	}
	if listed := w.listed(); !unguarded && w.holdings(listed...).Blocks(move, listed, w.voters) != "" {
		return
	}
	if w.voters = next; move.Remove != "" {
		w.servers = slices.DeleteFunc(w.servers, func(other *server) bool { return other == s })
		w.newServer()
	}
}

func (w *world) check() error {
	for _, d := range w.listed() {
		copies := 0
		for _, s := range w.servers {
			// Wiped voters are a minority, so a majority that includes them has a copy.
			if _, has := s.offered[d]; slices.Contains(w.voters, s.id) && (has || s.wiped) {
				copies++
			}
		}
		if 2*copies <= len(w.voters) {
			return fmt.Errorf("listed bundle %s would be lost with a minority: %d of %d voters have it", d.Short(), copies, len(w.voters))
		}
	}
	if rec := w.state.Supervisor("app"); rec != nil {
		if d := rec.Spec.Bundles()[0]; w.state.Bundle(d) == nil {
			return fmt.Errorf("referenced bundle %s is not listed", d.Short())
		}
	}
	return nil
}

func run(seed uint64, m mutant) error {
	w := &world{rng: rand.New(rand.NewPCG(seed, 0)), mutant: m, state: fsm.New()}
	w.apply(fsm.Command{Bootstrap: &fsm.Bootstrap{Cluster: "c", Version: format.Version}})
	for i := range 5 {
		if s := w.newServer(); i < 3 {
			w.voters = append(w.voters, s.id)
		}
	}
	var weighted []func(*world, *server) // different for each seed, which reaches rare orders
	for _, action := range actions {
		weighted = append(weighted, slices.Repeat([]func(*world, *server){action}, 1+w.rng.IntN(4))...)
	}
	for step := range steps {
		pick(w, weighted)(w, pick(w, w.servers))
		if err := w.check(); err != nil {
			return fmt.Errorf("seed %d, step %d: %w", seed, step, err)
		}
	}
	return nil
}

func search(firstSeed uint64, m mutant) (err error) {
	count := uint64(seeds)
	if !machine.Integration {
		count /= 5
	}
	for i := uint64(0); i < count && err == nil; i++ {
		err = run(firstSeed+i, m)
	}
	return err
}

func TestListedBundlesAreNeverLost(t *testing.T) {
	if err := search(machine.FirstSeed(), ""); err != nil {
		t.Errorf("%v\nrun it again: SUPNODE_TEST_SEED=%d go test -tags integration ./node/internal/sim/bundles", err, machine.FirstSeed())
	}
}

// The seeds are fixed, because other seeds might miss a rare mutant.
func TestMutantsAreCaught(t *testing.T) {
	machine.SkipUnlessRelease(t)
	for _, m := range mutants {
		if err := search(0, m); err == nil {
			t.Errorf("%s: not caught", m)
		} else {
			t.Logf("%s: %v", m, err)
		}
	}
}
