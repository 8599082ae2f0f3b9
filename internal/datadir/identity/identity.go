package identity

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"
	"uuid"

	"github.com/supnode/supnode/internal/datadir/store"
	sup "github.com/supnode/supnode/supervisor"
	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"
)

const (
	// File is the name of the identity's file in the data directory.
	File = "state.db"
	// RaftDir is where the Raft stores are in the data directory.
	RaftDir = "raft"
	// DefaultWait is how long Open waits for a previous process to exit.
	DefaultWait = 10 * time.Second
	// lockPoll is how often Open checks for cancellation while waiting.
	lockPoll = 100 * time.Millisecond
)

// Options configures Open.
type Options struct {
	Dir  string       // created 0700
	Name sup.NodeName // must match the directory; if empty, any existing identity is accepted
	// Wait bounds the wait for the lock. Zero means DefaultWait; a negative value does not wait.
	Wait time.Duration
	// Locked is the LockFile of the previous binary after a restart in place. Open takes ownership.
	Locked *os.File
	// AcceptCopy opens a copied directory without adopting it. If IsCopy then reports true, the caller must
	// make sure that no other node can mistake it for the original.
	AcceptCopy bool
}

// Identity is an open data directory. Its methods may be called from any goroutine.
type Identity struct {
	dir  string
	db   *bbolt.DB
	file *os.File // of db

	instance uint64
	isCopy   bool

	mu  sync.Mutex // guards rec
	rec record
}

// Open locks the data directory and verifies that it belongs to this node.
func Open(ctx context.Context, o Options) (*Identity, error) {
	o.Wait = cmp.Or(o.Wait, DefaultWait)
	dir, err := filepath.Abs(o.Dir)
	if err != nil {
		return nil, fmt.Errorf("node.data_dir %s: %w", o.Dir, err)
	}
	if err := prepare(dir); err != nil {
		return nil, err
	}
	if _, err := Empty(dir); err != nil {
		return nil, err
	}
	db, file, err := lock(ctx, dir, o.Wait, o.Locked)
	if err != nil {
		return nil, err
	}
	i := &Identity{dir: dir, db: db, file: file}
	if err := i.admit(o.Name, o.AcceptCopy); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	i.identifyInstance(o.Locked != nil)
	return i, nil
}

// Empty reports whether dir has no identity yet. It returns an error if dir has a Raft log but no
// identity.
func Empty(dir string) (bool, error) {
	// Check the log first: a concurrent start creates it after state.db.
	logThere, err := exists(store.Path(filepath.Join(dir, RaftDir)))
	if err != nil {
		return false, err
	}
	stateThere, err := exists(filepath.Join(dir, File))
	if err == nil && logThere && !stateThere {
		err = lostState(dir)
	}
	return !stateThere, err
}

// admit loads and verifies the record, or creates it in a new directory.
func (i *Identity) admit(name sup.NodeName, acceptCopy bool) error {
	here, err := locate(filepath.Join(i.dir, File))
	if err != nil {
		return err
	}
	rec, found, err := load(i.db)
	if err != nil {
		return fmt.Errorf("%s: %w", filepath.Join(i.dir, File), err)
	}
	logPath := store.Path(i.RaftDir())
	logThere, err := exists(logPath)
	if err != nil {
		return err
	}
	switch {
	case !found && logThere:
		return lostState(i.dir)
	case !found && name == "":
		return fmt.Errorf("%s is not a node's data directory: it has no identity", i.dir)
	case !found:
		i.rec = record{ID: uuid.NewV4().String(), Name: name, location: here}
		return i.create()
	case name != "" && rec.Name != name:
		return fmt.Errorf("the data directory %s belongs to node %s, not %s: correct node.name, or use a different node.data_dir for %s",
			i.dir, rec.Name, name, name)
	case !acceptCopy && !rec.location.same(here):
		return &CopiedError{Dir: i.dir, Node: rec.Name, made: rec.location, here: here}
	case !acceptCopy && i.setting(copyKey) != "":
		return i.copyError("at an earlier start, " + i.setting(copyKey))
	case rec.Raft && !logThere:
		return fmt.Errorf("%s is missing: without its recorded votes, node %s could vote twice in one term. "+
			"Put the file back if it was moved; otherwise %s", logPath, name, store.ReplaceAdvice)
	}
	i.rec = rec
	i.isCopy = !rec.location.same(here) || i.setting(copyKey) != ""
	if rec.location == here || i.isCopy {
		return nil
	}
	i.rec.location = here // the device was renumbered, or an older version wrote the record
	return i.writeError(save(i.db, i.rec))
}

// create writes the first record and syncs the directory entries.
func (i *Identity) create() error {
	if err := save(i.db, i.rec); err != nil {
		return i.writeError(err)
	}
	for _, dir := range []string{i.dir, filepath.Dir(i.dir)} {
		d, err := os.Open(dir)
		if errors.Is(err, os.ErrPermission) && dir != i.dir {
			continue // a parent such as /home with mode 0711 can be entered, but not synced
		}
		if err != nil {
			return fmt.Errorf("node.data_dir: %w", err)
		}
		if err := errors.Join(d.Sync(), d.Close()); err != nil {
			return fmt.Errorf("node.data_dir: sync %s: %w", dir, err)
		}
	}
	return nil
}

func lostState(dir string) error {
	return fmt.Errorf("%s is missing or empty, but %s exists: the node has lost its identity. "+
		"Put the file back if it was moved; otherwise %s",
		filepath.Join(dir, File), store.Path(filepath.Join(dir, RaftDir)), store.ReplaceAdvice)
}

// lock opens and exclusively locks state.db, unless it is given the locked file.
func lock(ctx context.Context, dir string, wait time.Duration, locked *os.File) (db *bbolt.DB, file *os.File, err error) {
	path := filepath.Join(dir, File)
	if locked == nil {
		if err := store.Sound(path, 50*time.Millisecond); err != nil {
			return nil, nil, fmt.Errorf("%w: %s", err, store.ReplaceAdvice)
		}
	}
	open := func(name string, flag int, mode os.FileMode) (_ *os.File, err error) {
		if file, locked = locked, nil; file == nil {
			file, err = os.OpenFile(name, flag, mode)
		}
		return file, err
	}
	began := time.Now()
	for {
		db, err = bbolt.Open(path, 0o600, &bbolt.Options{OpenFile: open, Timeout: min(max(wait, 1), lockPoll)}) // 0 would wait forever
		if !errors.Is(err, berrors.ErrTimeout) || time.Since(began) >= wait || ctx.Err() != nil {
			break
		}
	}
	switch {
	case err == nil:
		return db, file, nil
	case errors.Is(err, berrors.ErrTimeout):
		return nil, nil, &InUseError{Dir: dir, Holders: holders(path), waited: time.Since(began)}
	case errors.Is(err, berrors.ErrInvalid), errors.Is(err, berrors.ErrChecksum), errors.Is(err, berrors.ErrVersionMismatch):
		return nil, nil, fmt.Errorf("%s is damaged (%w): %s", path, err, store.ReplaceAdvice)
		// bbolt does not name the call
	case errors.Is(err, errors.ErrUnsupported), errors.Is(err, syscall.ENOLCK), errors.Is(err, syscall.ENODEV):
		return nil, nil, fmt.Errorf(
			"cannot open %s: %w; put the data directory on a file system that supports flock, mmap and fdatasync",
			path, err)
	}
	return nil, nil, fmt.Errorf("cannot open %s: %w", path, store.Explain(err))
}

// Close unlocks the directory. All other components must have stopped.
func (i *Identity) Close() error { return i.db.Close() }

// LockFile returns the open file that holds the directory's lock. The caller must not close it.
func (i *Identity) LockFile() *os.File { return i.file }

// IsCopy reports whether Open has succeeded only because of Options.AcceptCopy.
func (i *Identity) IsCopy() bool { return i.isCopy }

// ID is the node's UUID, the same for the directory's life.
func (i *Identity) ID() string { return i.get().ID }

// Name is the node's name.
func (i *Identity) Name() sup.NodeName { return i.get().Name }

// Cluster is the cluster's UUID; empty until SetCluster.
func (i *Identity) Cluster() string { return i.get().Cluster }

// Gen is the highest generation that was set.
func (i *Identity) Gen() uint64 { return i.get().Gen }

// RaftDir is where the Raft stores belong.
func (i *Identity) RaftDir() string { return filepath.Join(i.dir, RaftDir) }

// SetCluster records the node's cluster. It fails if a different one is already recorded.
func (i *Identity) SetCluster(id string) error {
	if id == "" {
		return errors.New("the cluster's UUID is empty")
	}
	return i.update(func(r *record) error {
		if r.Cluster != "" && r.Cluster != id {
			return fmt.Errorf("the data directory %s belongs to cluster %s, but the configured servers "+
				"belong to cluster %s: correct cluster.servers, "+
				"or use an empty node.data_dir to join that cluster", i.dir, r.Cluster, id)
		}
		r.Cluster = id
		return nil
	})
}

// SetGen remembers the highest generation seen; a lower one changes nothing.
func (i *Identity) SetGen(gen uint64) error {
	return i.update(func(r *record) error { r.Gen = max(r.Gen, gen); return nil })
}

// RaftCreated records that the Raft log exists. From then on, Open fails if it is missing.
func (i *Identity) RaftCreated() error {
	return i.update(func(r *record) error { r.Raft = true; return nil })
}

// HadRaft reports whether RaftCreated was called, at this start or before.
func (i *Identity) HadRaft() bool { return i.get().Raft }

func (i *Identity) get() record {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.rec
}

// update changes the record on disk and then in memory. A write error is fatal to the node.
func (i *Identity) update(change func(*record) error) error {
	now := i.get()
	same := now
	if err := change(&now); err != nil || now == same {
		return err
	}
	var refused error
	err := i.db.Update(func(tx *bbolt.Tx) error {
		stored, _, err := read(tx) // there may have been a concurrent update
		if err != nil {
			return err
		}
		if refused = change(&stored); refused != nil {
			return refused
		}
		now = stored
		return write(tx, stored)
	})
	switch {
	case refused != nil:
		return refused
	case err != nil:
		return i.writeError(err)
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.rec.merge(now)
	return nil
}

// prepare creates the data directory or checks the existing one.
func prepare(dir string) error {
	st, err := os.Stat(dir)
	switch {
	case errors.Is(err, os.ErrNotExist):
		if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
			return fmt.Errorf("node.data_dir %s cannot be created: %w", dir, store.Explain(err))
		}
		if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
			return fmt.Errorf("node.data_dir %s cannot be created: %w", dir, store.Explain(err))
		}
		return nil
	case errors.Is(err, os.ErrPermission):
		return fmt.Errorf("node.data_dir: %w: let the node's user enter every directory above it (chmod +x), or use another path", err)
	case err != nil:
		return fmt.Errorf("node.data_dir: %w", err)
	case !st.IsDir():
		return fmt.Errorf("node.data_dir %s is not a directory", dir)
	case writableByOthers(dir, st.Mode()):
		return fmt.Errorf("node.data_dir %s is writable by other users (mode %04o): chmod 700 it, or use a new directory",
			dir, st.Mode().Perm())
	}
	return nil
}

// exists reports whether path exists and is not empty.
func exists(path string) (bool, error) {
	st, err := os.Stat(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("node.data_dir: %w", store.Explain(err))
	}
	return st.Size() > 0, nil
}
