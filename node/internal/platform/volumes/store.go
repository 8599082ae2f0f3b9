package volumes

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/host/durable"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// trashSuffix ends the name of a directory that is being deleted. Volume roots of format 5 have
	// such directories in trashDir instead.
	trashSuffix, trashDir = ".trash", ".trash"
	// parentMode lets every user pass through a directory.
	parentMode = 0o711
	// privateMode is that of the directory which holds a volume's copies, until a command of another user
	// needs them. A container may leave readable or set-user-ID files in a copy.
	privateMode = 0o700
	idLength    = 12
)

// copyName matches the directory of a copy: ID, ID.retired or ID.staged-VERSION. VERSION is that of
// the volume when the staging began; the copy can be bound only while the volume still has it. Until a
// staged copy is complete, its name ends with the ID of the process that fills it.
var copyName = regexp.MustCompile(`^([a-z2-7]{12})(?:\.(retired)|\.staged-(\d+)(?:\.([a-z2-7]{12}))?)?$`)

// checkID refuses the ID of a copy that no store can have made.
func checkID(id string) error {
	if m := copyName.FindStringSubmatch(id); m == nil || m[1] != id {
		return conflict("%.100q is not the ID of a copy", id)
	}
	return nil
}

// errDisabled is returned by a store without a root.
var errDisabled = errors.New("this node has no named volumes; set exec.volumes in its config file")

// store holds the copies of one node, as ROOT/NODE/SUPERVISOR/NAME/COPY. The name of a directory holds
// its state, so each change of state is one rename.
type store struct {
	root    string // exec.volumes, or ""
	node    sup.NodeName
	dirty   chan struct{} // requests that the trash is emptied
	process string        // tells the copies that are being filled from those that a crash has left

	filling sync.Mutex // serializes initializeLate
	imports sync.Map   // the directories that imports are filling

	mu   sync.Mutex         // serializes renames
	seen map[sup.Key]uint64 // the newest version that was applied, so that a delayed call changes nothing
}

// localCopy is a copy in a store.
type localCopy struct {
	Key  sup.Key        `cbor:"1,keyasint"`
	Copy sup.VolumeCopy `cbor:"2,keyasint"`
	// Outlived is set if the copy stays active although the volume's record has retired it.
	Outlived bool `cbor:"620,keyasint,omitempty" since:"6"`
	// Importing is set while an import fills the copy.
	Importing bool `cbor:"621,keyasint,omitempty" since:"6,optional"`

	stagedAt uint64
	use      lastUse
}

// check fails if the node cannot hold volumes. The root is never created, because its absence may
// mean that a disk is not mounted.
func (s *store) check() error {
	if s.root == "" {
		return errDisabled
	}
	if _, err := os.Stat(s.root + "/."); err != nil {
		return fmt.Errorf("exec.volumes: %w; mount or create the directory", err)
	}
	return nil
}

func (s *store) path(elements ...string) string {
	return filepath.Join(s.root, string(s.node), filepath.Join(elements...))
}

func (s *store) dir(k sup.Key) string { return s.path(string(k.Supervisor), string(k.Child)) }

// checkKey refuses a key that is not safe to use as a path.
func checkKey(k sup.Key) error {
	if !k.Supervisor.Valid() || !k.Child.Valid() {
		return sup.InvalidSpec([]sup.FieldError{
			{
				Location: "volume",
				Message: fmt.Sprintf("%.300q is not a volume; use SUPERVISOR/NAME with a top-level supervisor",
					k.String()),
			},
		})
	}
	return nil
}

// subdirs lists the directories in dir, which need not exist. A link may lead to another disk, so it counts
// as a directory, and is an error if it is broken.
func subdirs(dir string) ([]fs.DirEntry, error) {
	entries, err := os.ReadDir(dir)
	if _, absent := os.Lstat(dir); errors.Is(absent, fs.ErrNotExist) {
		err = nil
	}
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool {
		if e.Type() != fs.ModeSymlink {
			return !e.IsDir() || e.Name() == trashDir
		}
		info, broken := os.Stat(filepath.Join(dir, e.Name()))
		err = errors.Join(err, broken)
		return broken != nil || !info.IsDir()
	})
	return entries, err
}

func (s *store) copiesOf(k sup.Key) (copies []localCopy, err error) {
	entries, err := subdirs(s.dir(k))
	for _, e := range entries {
		m := copyName.FindStringSubmatch(e.Name())
		if m == nil {
			continue
		} else if s.isAbandoned(m) {
			s.requestCleanup()
			continue
		}
		c := localCopy{Key: k, Copy: sup.VolumeCopy{ID: m[1], Node: s.node, State: sup.CopyActive, Path: filepath.Join(s.dir(k), e.Name())}}
		if m[2] != "" {
			c.Copy.State = sup.CopyRetired
		} else if m[3] != "" {
			_, c.Importing = s.imports.Load(c.Copy.Path)
			c.Copy.State = sup.CopyStaged
			c.stagedAt, _ = strconv.ParseUint(m[3], 10, 64)
		}
		c.use = readUse(s.usePath(k, c.Copy.ID))
		c.Copy.LastUsed = timeOf(c.use.at)
		copies = append(copies, c)
	}
	return copies, err
}

// isAbandoned reports whether a match of copyName is a copy that an earlier process left incomplete.
func (s *store) isAbandoned(m []string) bool { return m != nil && m[4] != "" && m[4] != s.process }

// list returns the copies of a supervisor's volumes, or of all if n is empty.
func (s *store) list(n sup.Name) (all []localCopy, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	supervisors, err := subdirs(s.path())
	for _, of := range supervisors {
		if n != "" && of.Name() != string(n) {
			continue
		}
		names, failed := subdirs(s.path(of.Name()))
		err = errors.Join(err, failed)
		for _, name := range names {
			copies, failed := s.copiesOf(sup.Key{Supervisor: sup.Name(of.Name()), Child: sup.ChildID(name.Name())})
			all, err = append(all, copies...), errors.Join(err, failed)
		}
	}
	return all, err
}

// listOthers is like list, for the directories of other nodes. One of them may be this node's former name.
// Nodes can share a root, so it ignores what it cannot read.
func (s *store) listOthers(n sup.Name) (all []localCopy) {
	nodes, _ := subdirs(s.root)
	for _, e := range nodes {
		if other := sup.NodeName(e.Name()); other != s.node && other.Valid() {
			copies, _ := newStore(s.root, other).list(n)
			all = append(all, copies...)
		}
	}
	return all
}

// makeParents creates the directories below the root that lead to a path.
func (s *store) makeParents(elements ...string) error {
	err := s.check()
	for i := 0; err == nil && i <= len(elements); i++ {
		dir, mode := s.path(elements[:i]...), fs.FileMode(parentMode)
		if i == len(elements) {
			mode = privateMode
		}
		if err = os.Mkdir(dir, mode); err == nil {
			err = errors.Join(os.Chmod(dir, mode), durable.Sync(filepath.Dir(dir))) // whatever the umask
		} else if errors.Is(err, fs.ErrExist) {
			err = nil
		}
	}
	return err
}

func newID() string { return strings.ToLower(rand.Text()[:idLength]) }

// stage creates a copy of a volume, which fill completes and syncs. It is discarded if that fails.
func (s *store) stage(v fsm.Volume, fill func(dir string) error) (id, dir string, err error) {
	return s.stageUntil(v, func(dir string) (uint64, error) { return v.Version, fill(dir) })
}

// stageUntil is like stage, but fill returns the version of the volume at which the copy can be bound. Until
// then, only a version above that of v discards the copy.
func (s *store) stageUntil(v fsm.Volume, fill func(dir string) (version uint64, err error)) (id, dir string, err error) {
	if err := s.makeParents(string(v.Key.Supervisor), string(v.Key.Child)); err != nil {
		return "", "", err
	}
	id = newID()
	pathAt := func(version uint64) string {
		return filepath.Join(s.dir(v.Key), fmt.Sprintf("%s.staged-%d", id, version))
	}
	partial := pathAt(v.Version) + "." + s.process
	if err := os.Mkdir(partial, 0o700); err != nil {
		return "", "", err
	}
	version, err := fill(partial)
	if err == nil {
		err = durable.Sync(partial)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if version < s.seen[v.Key] {
		err = errChanged(v.Key)
	} else if err == nil {
		err = rename(partial, pathAt(version))
	}
	if err != nil {
		_ = s.discard(partial) // otherwise the node's next start does it
		return "", "", err
	}
	return id, pathAt(version), nil
}

func errChanged(k sup.Key) error {
	return fmt.Errorf("volume %s was used or changed meanwhile; try again", k)
}

// discard renames a copy for emptyTrash, so that a partly deleted one is never used. The copy stays in its
// directory, because a full disk has no room for another one.
func (s *store) discard(dir string) error {
	defer s.requestCleanup()
	err := rename(dir, filepath.Join(filepath.Dir(dir), newID()+trashSuffix))
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) { // some file systems need room even for that
		return removeTree(dir)
	}
	return err
}

func (s *store) requestCleanup() {
	select {
	case s.dirty <- struct{}{}:
	default:
	}
}

// emptyTrash deletes the copies that were discarded or abandoned.
func (s *store) emptyTrash() error {
	err := removeTree(s.path(trashDir))
	names, _ := fs.Glob(os.DirFS(s.path()), "*/*/*.*") // the pattern is valid
	for _, name := range names {
		id, discarded := strings.CutSuffix(filepath.Base(name), trashSuffix)
		if discarded && checkID(id) == nil || s.isAbandoned(copyName.FindStringSubmatch(filepath.Base(name))) {
			err = errors.Join(err, removeTree(s.path(name)))
		}
	}
	return err
}

// removeTree is like os.RemoveAll, but also removes read-only directories without root.
func removeTree(dir string) error {
	if err := os.RemoveAll(dir); err == nil || os.Geteuid() == 0 {
		return err
	}
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, _ error) error {
		if d != nil && d.IsDir() {
			_ = os.Chmod(path, 0o700)
		}
		return nil
	})
	return os.RemoveAll(dir)
}

// An override is what follow does only on request.
type override struct {
	Revive bool   `cbor:"1,keyasint,omitempty"`             // make the bound copy active, and accept its files as current
	Delete string `cbor:"2,keyasint,omitempty"`             // delete this copy
	Retire string `cbor:"620,keyasint,omitempty" since:"6"` // retire this copy even if it has outlived the record

	use bool // record a use of the bound copy
}

// follow brings the copies of a volume in line with its committed record. It returns the directory of
// the bound copy, or "" if that is not active here or is out of date.
func (s *store) follow(v fsm.Volume, o override) (bound string, err error) {
	if err := errors.Join(s.check(), checkKey(v.Key)); err != nil {
		return "", err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	copies, err := s.copiesOf(v.Key)
	if err != nil || len(copies) == 0 {
		return "", err
	}
	outdated := v.Version < s.seen[v.Key]
	if outdated && o != (override{use: o.use}) {
		return "", errChanged(v.Key)
	}
	s.seen[v.Key] = max(v.Version, s.seen[v.Key])
	for _, local := range copies {
		c, active := local.Copy, filepath.Join(s.dir(v.Key), local.Copy.ID)
		isBound, retired := c.ID == v.Copy && v.Node == s.node, slices.Contains(v.Retired, c.ID)
		switch {
		case isBound && local.use.at < v.Used && !o.Revive: // see staleness
		case isBound && c.State == sup.CopyActive:
			bound = active
			if !outdated {
				s.note(local, v, o.use || o.Revive)
			}
		case outdated:
		case isBound && (c.State == sup.CopyStaged || o.Revive):
			s.note(local, v, true)
			bound, err = active, rename(c.Path, active)
		case retired && c.ID == o.Delete:
			if err = s.discard(c.Path); err == nil {
				_ = os.Remove(s.usePath(v.Key, c.ID)) // there may be none
			}
		case retired && local.outlives(v) && c.ID != o.Retire:
		case retired && c.State != sup.CopyRetired:
			err = rename(c.Path, active+".retired")
		case c.State == sup.CopyStaged && local.stagedAt < v.Version:
			err = s.discard(c.Path)
		}
		if err != nil {
			return "", err
		}
	}
	return bound, nil
}

// isOutdated reports whether the store has followed a newer record of a volume.
func (s *store) isOutdated(v fsm.Volume) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return v.Version < s.seen[v.Key]
}

// locate returns the directory of a volume's bound copy.
func (s *store) locate(v fsm.Volume) (string, error) {
	dir, err := s.follow(v, override{})
	if err == nil && dir == "" {
		err = fmt.Errorf("copy %s of volume %s is missing from %s, retired or out of date; mount its disk, or see `supnode volumes list`",
			v.Copy, v.Key, s.dir(v.Key))
	}
	if err != nil {
		return "", err
	}
	return dir, s.finishInitial(dir)
}

func rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return durable.Sync(filepath.Dir(to))
}
