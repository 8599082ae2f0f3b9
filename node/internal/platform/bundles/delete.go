package bundles

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

// methodDiscard tells a node that an operator has deleted a bundle: Digest → nothing.
const methodDiscard = "bundle.discard"

// delete unlists a bundle and has the nodes delete its files at once. It returns the nodes that have
// not confirmed this; they delete the files after the grace period.
func (l *Leader) delete(ctx context.Context, d sup.Digest) (remaining []sup.NodeName, err error) {
	if err := l.settle(ctx); err != nil { // also moves the clock past the bundle's last use
		return nil, err
	}
	var image *fsm.Image
	var nodes []*fsm.Node
	l.server.View(func(s *fsm.State) { image, nodes = s.Capture(), slices.Collect(s.Nodes()) })
	unlist, p := image.DeleteBundle(d)
	if p != nil {
		return nil, p
	}
	if err := l.commit(ctx, fsm.Command{UnlistBundles: unlist}, nil); err != nil {
		return nil, err
	}
	if l.lookup(d) != nil {
		return nil, &sup.Problem{
			Code:   sup.CodeConflict,
			Detail: fmt.Sprintf("bundle %s was uploaded or applied again during its deletion", d.Short()),
		}
	}
	l.local.log.Info("deleted bundle on request", "bundle", d)
	own := l.local.peers
	failures := peers.FanOut(nodes, func(n *fsm.Node) error {
		ctx, cancel := context.WithTimeout(ctx, own.Port.Timeout(stallTimeout))
		defer cancel()
		if !n.Live() && n.Name != own.Name {
			return errors.New("it is down")
		}
		return own.Port.Call(ctx, n.Addr, n.Name, methodDiscard, d, new(struct{}))
	})
	for i, err := range failures {
		if err != nil {
			remaining = append(remaining, nodes[i].Name)
			l.local.log.Debug("node did not delete bundle", "node", nodes[i].Name, "bundle", d, "error", err)
		}
	}
	return remaining, nil
}

// settle returns once every listing that has already counted the copies is committed or lost.
func (l *Leader) settle(ctx context.Context) error {
	return l.commit(ctx, fsm.Command{Tick: &fsm.Tick{}}, nil)
}

func (s *Service) serveDiscard(ctx context.Context, _ sup.NodeName, d sup.Digest) (any, error) {
	if !d.Valid() {
		return nil, errInvalidDigest
	}
	return struct{}{}, s.discard(ctx, d)
}

// discard deletes a bundle's files without the grace period. The request may be late, so a server
// first makes sure that no listing relies on its copy.
func (s *Service) discard(ctx context.Context, d sup.Digest) (err error) {
	cutoff := time.Now()
	if _, isServer := s.listedBundles(); isServer {
		plan, err := s.FetchPlan(ctx, PlanRequest{Only: d, Settle: true})
		if err != nil {
			return err
		} else if plan.bundle(d) != nil {
			return errors.New("the bundle may have been uploaded again")
		}
	}
	if s.cache != nil {
		err = s.cache.Remove(d, time.Now())
		if _, exists := s.cache.Dir(d); exists {
			err = errors.Join(err, errors.New("a command still runs from the bundle"))
		}
	}
	if err = errors.Join(err, s.store.Remove(d, cutoff)); err == nil && s.store.Has(d) {
		err = errors.New("the bundle is being uploaded again")
	}
	return err
}
