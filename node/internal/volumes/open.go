package volumes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/durable"
	"github.com/supnode/supnode/node/agent/guardian"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// openRetry is the pause before the leader is asked again.
	openRetry = 250 * time.Millisecond
	// openLeases bounds these retries, in lease TTLs. A node that has died is declared down sooner.
	openLeases = 2
)

// Check implements guardian.Volumes.
func (s *Service) Check() error { return s.store.check() }

// Open implements guardian.Volumes.
func (s *Service) Open(ctx context.Context, u guardian.VolumeUser) (map[sup.ChildID]string, error) {
	q := OpenRequest{User: u.Key, Inc: u.Inc, Node: s.peers.Name}
	for giveUp := time.Now().Add(openLeases * time.Duration(s.peers.Lease().TTL)); ; {
		reply, err := s.node.OpenVolumes(ctx, q)
		var p *sup.Problem
		switch {
		case errors.As(err, &p) && p.Code == sup.CodeConflict:
			return nil, errors.New(p.Detail)
		case err != nil:
			return nil, fmt.Errorf("cannot open the volumes: %w", err)
		case len(reply.Bound) > 0:
			return s.store.open(u, reply.Bound)
		case reply.Wait != "" && time.Now().After(giveUp):
			return nil, errors.New(reply.Wait)
		}
		for _, v := range reply.Stage {
			if v.Copy, _, err = s.store.stage(v, func(dir string) error { return initialize(u, v.Key.Child, dir) }); err != nil {
				return nil, fmt.Errorf("cannot create volume %s: %w", v.Key, err)
			}
			q.Staged = append(q.Staged, v)
		}
		if reply.Wait != "" {
			select {
			case <-ctx.Done():
				return nil, ctx.Err()
			case <-time.After(openRetry):
			}
		}
	}
}

// open returns the directories of committed bindings.
func (s *store) open(u guardian.VolumeUser, bound []fsm.Volume) (map[sup.ChildID]string, error) {
	dirs := map[sup.ChildID]string{}
	for _, v := range bound {
		dir, err := s.locate(v)
		if err == nil && u.Initial != nil && isPristine(dir) {
			err = s.initializeLate(u, v, dir)
		}
		if err != nil {
			return nil, err
		}
		dirs[v.Key.Child] = dir
	}
	return dirs, nil
}

// initialize gives a new copy its owner and its initial files.
func initialize(u guardian.VolumeUser, name sup.ChildID, dir string) error {
	if u.Initial == nil {
		return errors.Join(os.Chmod(dir, 0o700), os.Chown(dir, u.UID, u.GID))
	}
	from, err := u.Initial(name)
	if err != nil || from == "" {
		return errors.Join(err, os.Chmod(dir, 0o755))
	}
	return pipe(func(w io.Writer) error {
		if err := pack(from, w); err != nil {
			return err
		}
		return writeEndMarker(w)
	}, func(r io.Reader) error {
		_, err := unpack(r, dir)
		return err
	})
}

// isPristine reports whether a copy is as a container whose image lacks the path has left it.
func isPristine(dir string) bool {
	f, err := os.Open(dir)
	if err != nil {
		return false
	}
	defer f.Close()
	info, err := f.Stat()
	_, end := f.Readdirnames(1)
	return err == nil && end == io.EOF && info.Mode().Perm() == 0o755 && int(info.Sys().(*syscall.Stat_t).Uid) == os.Geteuid()
}

// initializeLate fills a pristine copy from the image of a later user. It keeps the directory, which other
// users may have mounted.
func (s *store) initializeLate(u guardian.VolumeUser, v fsm.Volume, dir string) error {
	if from, err := u.Initial(v.Key.Child); err != nil || from == "" {
		return err
	}
	v.Version = 1<<64 - 1 // the start of another user must not discard it
	_, staged, err := s.stage(v, func(dir string) error { return initialize(u, v.Key.Child, dir) })
	if err != nil {
		return fmt.Errorf("cannot copy the image's files to volume %s: %w", v.Key, err)
	}
	defer s.discard(staged)
	s.mu.Lock()
	defer s.mu.Unlock()
	info, err := os.Stat(staged)
	if err != nil || !isPristine(dir) {
		return err
	}
	entries, err := os.ReadDir(staged)
	for _, e := range entries {
		err = errors.Join(err, os.Rename(filepath.Join(staged, e.Name()), filepath.Join(dir, e.Name())))
	}
	owner := info.Sys().(*syscall.Stat_t)
	return errors.Join(err, os.Chown(dir, int(owner.Uid), int(owner.Gid)), os.Chmod(dir, info.Mode()), durable.Sync(dir))
}
