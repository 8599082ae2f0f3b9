package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/platform/volumes"
	sup "github.com/supnode/supnode/supervisor"
)

// restic init takes no lock, and writes a key before the config that the key decrypts. A run that overlaps another
// or is interrupted leaves a stray key, and restic fails whenever the storage lists that key first. The cluster
// therefore runs one init at a time and lets it finish. checkKeys finds what a crash or another program has left.

// methodCheck asks a server to open a repository and remove its stale locks: repository → the ID that it finds.
// If the repository has no ID yet, the server only waits for its own init and checks that it has restic.
const methodCheck = "backup.check"

// setUp initializes the repository if it does not exist, checks that the servers reach it, and stores it.
func (l leader) setUp(ctx context.Context, r repository, takeOver bool, by string) (_ bool, err error) {
	if err := l.checkServers(ctx, r); err != nil { // a former leader may still be running init
		return false, err
	}
	var initialized bool
	opened := make(chan error, 1)
	l.opening.Go(func() { // init may outlast the leadership, whose end must not wait for it
		var err error
		r.ID, initialized, err = l.open(ctx, r)
		opened <- err
	})
	select {
	case err = <-opened:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		return false, err
	}
	var found listing
	if !initialized && !takeOver {
		found, err = l.restic(r).snapshots(ctx)
	}
	if warning := found.warning(); warning != "" {
		return false, fmt.Errorf("%s; try again, or pass --take-over if no other cluster uses the repository", warning)
	}
	c := newCatalog(found.snapshots)
	l.server.View(func(s *fsm.State) {
		r.Cluster = s.Cluster()
		if len(c) > 0 && c[0].cluster != r.Cluster && !s.CameFrom(c[0].cluster) {
			err = fmt.Errorf("the repository %s has the backups of another cluster, and restores would mix up their data; "+
				"use another location, or pass --take-over if that cluster is gone", r.shown())
		}
	})
	if err == nil {
		err = l.checkServers(ctx, r)
	}
	if err != nil {
		return false, err
	}
	value, _ := json.Marshal(r) // it has only strings
	return initialized, l.execute(ctx, by, false, fsm.Command{PutSecret: &fsm.PutSecret{Name: secretName, Value: value}})
}

// open returns the ID of a sound repository, which it initializes if necessary.
func (s *Service) open(ctx context.Context, r repository) (id string, initialized bool, err error) {
	s.initializing.Lock()
	defer s.initializing.Unlock()
	if ctx.Err() != nil {
		return "", false, ctx.Err()
	}
	tool := s.restic(r)
	// init never overwrites a repository. It comes first because other commands retry while a bucket is missing.
	err = tool.do(context.WithoutCancel(ctx), openTimeout, "init")
	initialized = err == nil
	if initialized || printed(err, "already") && !printed(err, "already contains") {
		err = tool.checkKeys(ctx)
	}
	if err == nil {
		id, err = tool.identify(ctx)
	}
	switch {
	case printed(err, "wrong password"):
		err = fmt.Errorf("RESTIC_PASSWORD is not the password of the repository %s", r.shown())
	case printed(err, "is damaged"), printed(err, "already contains keys"):
		err = fmt.Errorf("the repository %s has a stray key, as after an interrupted `restic init`; "+
			"move that key out of its directory keys, or use another location: %s", r.shown(), err)
	case err != nil:
		err = fmt.Errorf("the leader cannot open the repository %s: %s", r.shown(), err)
	}
	return id, initialized, err
}

// checkKeys fails if the password opens a key that does not decrypt the repository.
func (r restic) checkKeys(ctx context.Context) error {
	keys, err := r.list(ctx, "keys")
	for i := 0; err == nil && len(keys) > 1 && i < len(keys); i++ {
		err = r.do(ctx, openTimeout, "cat", "config", "--no-lock", "--no-cache", "--key-hint="+keys[i])
	}
	return err
}

// checkServers calls methodCheck on the other servers. It leaves out those that are down, because the loss of a host is
// when its keys must be replaced.
func (l leader) checkServers(ctx context.Context, r repository) error {
	ctx, cancel := context.WithTimeout(ctx, 3*openTimeout)
	defer cancel()
	return errors.Join(peers.FanOut(l.server.OtherVoters(), func(other peers.Server) error {
		var id string
		err := errors.New("it is down")
		if !l.isDown(other.Name) {
			err = l.host.Peers.Port.Call(ctx, other.Addr, other.Name, methodCheck, r, &id)
		}
		switch refusal, answered := errors.AsType[*sup.Problem](err); {
		case answered:
			return fmt.Errorf("server %s cannot open the repository, as every server must: %s",
				other.Name, volumes.FailureOf(refusal).Cause)
		case err != nil && l.awaitDown(ctx, other.Name):
			l.log.Warn("cannot check that a server opens the backup repository", "node", other.Name, "error", err)
		case err != nil:
			return fmt.Errorf("server %s is up, but cannot be asked whether it opens the repository: %s", other.Name, peers.Describe(err))
		case id != r.ID:
			return fmt.Errorf("servers %s and %s find different repositories at %s; use storage that they share",
				l.host.Peers.Name, other.Name, r.shown())
		}
		return nil
	})...)
}

// awaitDown reports whether a node that does not answer is declared down once its lease has ended.
func (l leader) awaitDown(ctx context.Context, name sup.NodeName) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Duration(l.host.Peers.Lease().TTL))
	defer cancel()
	return poll.Until(ctx, func() (bool, error) { return l.isDown(name), nil }) == nil
}

func (l leader) isDown(name sup.NodeName) (down bool) {
	l.server.View(func(s *fsm.State) { down = s.Node(name) != nil && !s.Node(name).Live() })
	return down
}

func (s *Service) serveCheck(ctx context.Context, _ sup.NodeName, r repository) (string, error) {
	if err := r.validate(); err != nil {
		return "", err
	} else if s.host.Server() == nil {
		return "", asProblem(errors.New("only servers run restic"))
	}
	tool := s.restic(r)
	if r.ID == "" {
		s.initializing.Lock()
		defer s.initializing.Unlock()
		return "", asProblem(tool.do(ctx, openTimeout, "version"))
	}
	id, err := tool.identify(ctx)
	if err == nil {
		err = tool.unlock(ctx)
	}
	return id, asProblem(err)
}
