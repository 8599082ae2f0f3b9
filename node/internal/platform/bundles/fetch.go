package bundles

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/internal/host/diskspace"
	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

// methodOpen asks a node for an archive: Digest → the ticket of a tunnel, or "" if the node lacks
// it. Any node may ask, since any node may have to run the bundle.
const methodOpen = "bundle.open"

// maxReasons bounds the sources that an error lists.
const maxReasons = 5

var errNotHeld = errors.New("it does not have the bundle")

// goneError reports that a bundle is unlisted or that no node has it, so a retry would not help.
type goneError struct{ error }

// A task stores or verifies a bundle's archive, or unpacks or repairs its tree.
type task struct {
	digest sup.Digest
	unpack bool
}

// A job is a task in progress.
type job struct {
	done chan struct{}
	err  error // set before done is closed
}

type failure struct {
	err error
	at  time.Time
}

// isUnpacked reports whether the node has a tree, and protects it from removal.
func (s *Service) isUnpacked(d sup.Digest) bool {
	release := s.cache.Use(d)
	if release != nil {
		release()
	}
	return release != nil
}

// UnpackFailure returns the error of the node's last attempt to unpack a bundle that it lacks, or nil.
func (s *Service) UnpackFailure(d sup.Digest) error {
	if s.cache == nil {
		return nil
	} else if _, exists := s.cache.Dir(d); exists { // a failed repair does not prevent a start
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failures[task{digest: d, unpack: true}].err
}

// await performs a task. The work continues if ctx ends, because other callers may share it.
func (s *Service) await(ctx context.Context, t task) error {
	j := s.start(t, nil)
	select {
	case <-j.done:
		return j.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// start begins a task unless it is in progress. If plan is nil, the leader is asked for one.
func (s *Service) start(t task, plan *Plan) *job {
	s.mu.Lock()
	defer s.mu.Unlock()
	if j := s.jobs[t]; j != nil {
		return j
	}
	j := &job{done: make(chan struct{}), err: s.ctx.Err()}
	if j.err != nil {
		close(j.done)
		return j
	}
	s.jobs[t] = j
	s.work.Go(func() {
		j.err = s.perform(t, plan)
		s.mu.Lock()
		defer s.mu.Unlock()
		if _, known := s.failures[t]; j.err != nil && !known && s.ctx.Err() == nil {
			s.log.Warn("cannot fetch bundle", "bundle", t.digest, "error", j.err)
		}
		if s.failures[t] = (failure{j.err, time.Now()}); j.err == nil {
			delete(s.failures, t)
		}
		delete(s.jobs, t)
		close(j.done)
	})
	return j
}

func (s *Service) perform(t task, plan *Plan) error {
	if !t.unpack && s.store.Offer(t.digest) && s.verify(t.digest) {
		return nil
	}
	if plan == nil {
		p, err := s.FetchPlan(s.ctx, PlanRequest{Only: t.digest, Linearizable: true})
		if err != nil {
			return fmt.Errorf("cannot locate bundle %s: %w", t.digest.Short(), err)
		}
		plan = &p
	}
	b := plan.bundle(t.digest)
	switch {
	case b == nil:
		return goneError{errors.New(fsm.NotUploaded(t.digest))}
	case !t.unpack:
		return s.limited(func() error { return s.fetch(t.digest, plan.Sources) })
	}
	var err error
	for range 2 { // a damaged archive is discarded and fetched again
		if !s.store.Offer(t.digest) {
			fetch := s.start(task{digest: t.digest}, plan)
			if <-fetch.done; fetch.err != nil {
				return fetch.err
			}
		}
		if err = s.limited(func() error { return s.unpack(b) }); !errors.Is(err, bundle.ErrInvalid) {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("cannot unpack bundle %s: %w", t.digest.Short(), err)
	}
	return nil
}

func (s *Service) limited(transfer func() error) error {
	s.transfers <- struct{}{} // the holders end when the service is closed
	defer func() { <-s.transfers }()
	return transfer()
}

// fetch copies an archive from the first source that has an intact one.
func (s *Service) fetch(d sup.Digest, sources []peers.Server) error {
	if s.store.Offer(d) {
		return nil
	}
	var reasons []string
	for _, from := range sources {
		if from.Name == s.peers.Name {
			continue
		}
		switch err := s.fetchFrom(from, d); {
		case err == nil || s.ctx.Err() != nil || errors.Is(err, diskspace.ErrNoSpace):
			return err
		case !errors.Is(err, errNotHeld) && len(reasons) < maxReasons:
			reasons = append(reasons, fmt.Sprintf("%s: %s", from.Name, peers.Describe(err)))
		}
	}
	if len(reasons) == 0 {
		return goneError{fmt.Errorf("no node has bundle %s; upload it again", d)}
	}
	return fmt.Errorf("no reachable node has bundle %s (%s)", d, strings.Join(reasons, "; "))
}

func (s *Service) fetchFrom(from peers.Server, d sup.Digest) error {
	ctx, cancel := context.WithTimeout(s.ctx, 2*s.peers.CallTimeout())
	defer cancel()
	var ticket string
	if err := s.peers.Port.Call(ctx, from.Addr, from.Name, methodOpen, d, &ticket); err != nil {
		return err
	}
	if ticket == "" {
		return errNotHeld
	}
	conn, err := s.peers.Port.DialTunnel(ctx, from.Addr, from.Name, ticket)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(s.ctx, func() { conn.Close() })()
	_, err = s.store.Put(s.paced(bundle.Metered(&pieceReader{conn: conn, roundTrip: s.peers.Port.RoundTrip()}, s.count)), d)
	return err
}

func (s *Service) serveOpen(_ context.Context, from sup.NodeName, d sup.Digest) (any, error) {
	if !s.store.Has(d) {
		return "", nil
	}
	return s.host.IssueTicket(from, func(conn net.Conn) {
		f, err := s.store.Open(d)
		if err != nil {
			return
		}
		defer f.Close()
		sendPieces(conn, s.paced(f))
		conn.Close()
		s.verify(d) // the receiver does not report damage
	})
}

func (s *Service) unpack(b *fsm.Bundle) error {
	if s.isUnpacked(b.Digest) {
		damage := s.cache.Damage(b.Digest)
		if damage == nil {
			return nil
		}
		s.log.Info("restoring the files of a bundle", "bundle", b.Digest, "reason", damage)
	}
	return s.readArchive(b.Digest, func(f *os.File) error {
		want := bundle.Summary{Digest: b.Digest, Size: b.Size, Entries: b.Entries}
		return s.cache.Add(s.store.Checked(b.Digest, bundle.Metered(f, s.count)), want, time.Unix(0, b.Wall), s.countStart(b.Digest, 0) > 0)
	})
}

// readArchive passes a stored archive to read, and discards it if read finds it damaged.
func (s *Service) readArchive(d sup.Digest, read func(*os.File) error) error {
	f, err := s.store.Open(d)
	if err != nil {
		return err
	}
	defer f.Close()
	err = read(f)
	if failed, ok := errors.AsType[*os.PathError](err); ok && failed.Path == f.Name() && failed.Err == syscall.EIO { // a bad sector
		err = fmt.Errorf("%w: %w", bundle.ErrInvalid, err)
	}
	if errors.Is(err, bundle.ErrInvalid) {
		s.log.Warn("discarding damaged bundle", "bundle", d, "error", err)
		return errors.Join(err, s.store.Discard(d, f))
	}
	return err
}

// count records the progress of a read, and fails once the service is closed.
func (s *Service) count(n int) error {
	s.progress.Add(int64(n))
	return s.ctx.Err()
}

// paced slows a transfer while the node is busy, and fails it once the service is closed.
func (s *Service) paced(r io.Reader) io.Reader {
	pace := s.host.Busy.Pacer(s.ctx)
	return bundle.Metered(r, func(int) error {
		pace()
		return s.ctx.Err()
	})
}
