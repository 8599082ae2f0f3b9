package volumes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/host/durable"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/guardian"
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

// Current implements guardian.Volumes.
func (s *Service) Current(k sup.Key) (dir string) {
	if s.store.root == "" || checkKey(k) != nil {
		return ""
	}
	copies, _ := s.store.copiesOf(k) // a start reports the error
	copies = slices.DeleteFunc(copies, func(c localCopy) bool { return c.Copy.State != sup.CopyActive })
	if len(copies) != 1 {
		return ""
	}
	return copies[0].Copy.Path
}

// Open implements guardian.Volumes.
func (s *Service) Open(ctx context.Context, u guardian.VolumeUser) (map[sup.ChildID]string, error) {
	q := openRequest{User: u.Key, Inc: u.Inc, Node: s.peers.Name}
	for giveUp := time.Now().Add(openLeases * time.Duration(s.peers.Lease().TTL)); ; {
		reply, err := s.open.Call(ctx, q)
		var p *sup.Problem
		switch {
		case errors.As(err, &p) && p.Code == sup.CodeConflict:
			return nil, errors.New(p.Detail)
		case err != nil:
			return nil, fmt.Errorf("cannot open the volumes: %w", err)
		case len(reply.Bound) > 0:
			if u.Shared != nil {
				u.Shared(reply.Shared)
			}
			return s.store.open(u, reply.Bound)
		case reply.Wait != "" && time.Now().After(giveUp):
			return nil, errors.New(reply.Wait)
		}
		for _, v := range reply.Stage {
			v.Copy, _, err = s.store.stage(v, func(dir string) error { return initialize(u, v.Key.Child, dir) })
			if err == nil {
				q.Staged = append(q.Staged, v)
			} else if !s.store.isOutdated(v) { // otherwise another user was faster, and this copy was discarded
				return nil, fmt.Errorf("cannot create volume %s: %w", v.Key, err)
			}
		}
		if reply.Wait != "" {
			if !poll.Sleep(ctx, openRetry) {
				return nil, ctx.Err()
			}
		}
	}
}

// open returns the directories of committed bindings.
func (s *store) open(u guardian.VolumeUser, bound []fsm.Volume) (map[sup.ChildID]string, error) {
	dirs := map[sup.ChildID]string{}
	for _, v := range bound {
		dir, err := s.locate(v)
		switch {
		case err != nil:
		case u.Initial != nil && isPristine(dir):
			err = s.initializeLate(u, v.Key, dir)
		case u.Initial == nil && u.UID > 0 && u.UID != os.Geteuid():
			err = os.Chmod(filepath.Dir(dir), parentMode)
		}
		if err == nil {
			err = s.finishInitial(dir) // also if another user has just committed them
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
	from, uid, gid, err := u.Initial(name)
	if err != nil {
		return err
	} else if from == "" || isPristine(from) {
		return lend(dir, uid, gid)
	}
	return copyTree(from, dir)
}

func copyTree(from, to string) error {
	return pipe(func(w io.Writer) error {
		if err := pack(from, w); err != nil {
			return err
		}
		return writeEndMarker(w)
	}, func(r io.Reader) error {
		_, err := unpack(r, to)
		return err
	})
}

// lentAt is the modification time of a copy that has an owner but has got no files from an image. Unlike a
// marker file, it is hidden from the users, moves with the volume, and ends with the first write.
var lentAt = time.Date(2000, 1, 1, 0, 0, 7, 0, time.UTC)

// lend lets the user of a container whose image has nothing at the path write to an empty copy.
func lend(dir string, uid, gid int) error {
	return errors.Join(os.Chtimes(dir, time.Time{}, lentAt), os.Chmod(dir, 0o755), os.Chown(dir, uid, gid))
}

func ownerOf(info fs.FileInfo) (uid, gid int) {
	stat := info.Sys().(*syscall.Stat_t)
	return int(stat.Uid), int(stat.Gid)
}

// isPristine reports whether a directory is empty, and has no mode or owner that anyone has chosen.
func isPristine(dir string) bool {
	f, err := os.Open(dir)
	if err != nil {
		return false
	}
	defer f.Close()
	info, err := f.Stat()
	if _, end := f.Readdirnames(1); err != nil || end != io.EOF || info.Mode().Perm() != 0o755 {
		return false
	}
	uid, _ := ownerOf(info)
	return uid == os.Geteuid() || info.ModTime().Equal(lentAt)
}

// initialSuffix ends the name of a directory whose files have yet to be moved into the copy beside it.
const initialSuffix = ".initial"

// initializeLate fills a pristine copy from the image of a later user. It must keep the directory, which other
// users may have mounted. So one rename commits the complete files, and finishInitial then moves them.
func (s *store) initializeLate(u guardian.VolumeUser, k sup.Key, dir string) error {
	from, uid, gid, err := u.Initial(k.Child)
	if err != nil {
		return err
	}
	s.filling.Lock()
	defer s.filling.Unlock()
	if err := s.finishInitial(dir); err != nil { // those of the previous holder of the lock
		return err
	}
	info, err := os.Stat(dir)
	if err != nil || !isPristine(dir) {
		return err
	}
	if from == "" || isPristine(from) {
		if owner, _ := ownerOf(info); owner != os.Geteuid() {
			return nil
		}
		return lend(dir, uid, gid)
	}
	partial := dir + ".partial"
	defer removeTree(partial)
	if err = errors.Join(removeTree(partial), os.Mkdir(partial, 0o700)); err == nil {
		err = copyTree(from, partial)
	}
	if err == nil && isPristine(dir) {
		err = rename(partial, dir+initialSuffix)
	}
	if err != nil {
		return fmt.Errorf("cannot copy the image's files to volume %s: %w", k, err)
	}
	return nil
}

// finishInitial moves committed initial files into a copy, if there are any. It can be repeated after a crash,
// and replaces nothing that a user has written.
func (s *store) finishInitial(dir string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	initial := dir + initialSuffix
	info, err := os.Stat(initial)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	entries, err := os.ReadDir(initial)
	for _, e := range entries {
		if _, absent := os.Lstat(filepath.Join(dir, e.Name())); absent != nil {
			err = errors.Join(err, os.Rename(filepath.Join(initial, e.Name()), filepath.Join(dir, e.Name())))
		}
	}
	uid, gid := ownerOf(info)
	if err = errors.Join(err, os.Chown(dir, uid, gid), os.Chmod(dir, info.Mode()),
		os.Chtimes(dir, time.Time{}, time.Now()), durable.Sync(dir)); err != nil {
		return fmt.Errorf("cannot move the image's files to %s: %w", dir, err)
	}
	return s.discard(initial)
}
