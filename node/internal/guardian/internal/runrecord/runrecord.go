//go:build linux

// Package runrecord remembers which node runs in a data directory.
package runrecord

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
)

// Record maps a data directory to the node running in it. It is stored outside the directory, so
// that leftover processes can be found even after the directory is wiped.
type Record struct {
	DataDir string `json:"data_dir"`
	NodeID  string `json:"node_id"`
	PID     int    `json:"pid"`   // supnode's process
	Start   uint64 `json:"start"` // its start time in clock ticks since boot

	Path string `json:"-"`
}

// maxSize limits the size of a record.
const maxSize = 64 << 10

// Dirs returns directories that a reboot clears. Records are written to the first writable
// one and read from all.
var Dirs = func() []string {
	return []string{"/run/supnode/nodes", fmt.Sprintf("/dev/shm/supnode-%d", os.Geteuid())}
}

// fileName returns a record's file name, or a glob if nodeID is "*". dataDir must exist.
func fileName(dataDir, nodeID string) (name, resolved string, err error) {
	resolved, err = filepath.Abs(dataDir)
	if err == nil {
		resolved, err = filepath.EvalSymlinks(resolved)
	}
	return fmt.Sprintf("%x-%s.json", sha256.Sum256([]byte(resolved)), nodeID), resolved, err
}

// Write writes the record of this process.
func Write(dataDir, nodeID string) (*Record, error) {
	name, dir, err := fileName(dataDir, nodeID)
	if err != nil {
		return nil, err
	}
	self, _ := proc.ReadStat(inplace.MainPID())
	n := &Record{DataDir: dir, NodeID: nodeID, PID: inplace.MainPID(), Start: self.Start}
	text, err := json.Marshal(n)
	if err != nil {
		return nil, err
	}
	var failed error
	for _, dir := range Dirs() {
		n.Path = filepath.Join(dir, name)
		err := makePublicDir(dir)
		if err == nil && !ownedHere(dir) {
			err = fmt.Errorf("%s is owned by another user", dir)
		}
		if err == nil {
			err = os.WriteFile(n.Path, text, 0o644)
		}
		if err == nil {
			return n, nil
		}
		failed = errors.Join(failed, err)
	}
	return nil, failed
}

// SocketDir returns the directory of the node's child sockets and notify sockets.
func (n *Record) SocketDir() string { return filepath.Join(filepath.Dir(n.Path), n.NodeID) }

// MakeSocketDir creates SocketDir, which commands of any user can enter. It fails if n is nil.
func (n *Record) MakeSocketDir() (string, error) {
	if n == nil {
		return "", errors.New("no directory for sockets is writable")
	}
	return n.SocketDir(), makePublicDir(n.SocketDir())
}

// MakePrivateDir creates a directory in SocketDir that only supnode's user can enter. Containers reach
// its entries through mounts.
func (n *Record) MakePrivateDir() (string, error) {
	dir, err := n.MakeSocketDir()
	if err != nil {
		return "", err
	}
	return dir + "/private", os.MkdirAll(dir+"/private", 0o700)
}

// makePublicDir is like os.MkdirAll with mode 0755, regardless of the umask.
func makePublicDir(dir string) error {
	err := os.Mkdir(dir, 0o755)
	if errors.Is(err, os.ErrNotExist) && makePublicDir(filepath.Dir(dir)) == nil {
		err = os.Mkdir(dir, 0o755)
	}
	switch {
	case errors.Is(err, os.ErrExist):
		return nil
	case err != nil:
		return err
	}
	return os.Chmod(dir, 0o755)
}

// Remove deletes the record, the child sockets and the files. It does nothing if n is nil.
func (n *Record) Remove() {
	if n != nil {
		_ = errors.Join(os.Remove(n.Path), os.RemoveAll(n.SocketDir()))
		RemoveExecutableDir(n.NodeID)
	}
}

// Stale returns the records of dataDir whose supnode process has exited or is exiting.
func Stale(dataDir string) (list []*Record) {
	pattern, resolved, err := fileName(dataDir, "*")
	if err != nil {
		return nil
	}
	for _, dir := range Dirs() {
		paths, _ := filepath.Glob(filepath.Join(dir, pattern))
		for _, path := range paths {
			n := Read(path)
			if n == nil || n.DataDir != resolved {
				continue
			}
			if n.exited() {
				list = append(list, n)
			}
		}
	}
	return list
}

func (n *Record) exited() bool {
	s, there := proc.ReadStat(n.PID)
	return !there || s.Start != n.Start || s.Exiting()
}

// ExitedNodes returns the IDs of the nodes that have a record but no supnode process. Root also
// gets those of the service's user, who alone shares the first of Dirs with it.
func ExitedNodes() (ids []string) {
	running := map[string]bool{} // a moved data directory leaves a second record
	for i, dir := range Dirs() {
		paths, _ := filepath.Glob(filepath.Join(dir, "*.json"))
		for _, path := range paths {
			if !ownedHere(path) && (i > 0 || os.Geteuid() != 0) {
				continue
			}
			if n := parse(path); n != nil {
				running[n.NodeID] = running[n.NodeID] || !n.exited()
			}
		}
	}
	for id, alive := range running {
		if !alive {
			ids = append(ids, id)
		}
	}
	return ids
}

// Read returns nil unless path is a valid record owned by this user or root.
func Read(path string) *Record {
	if !ownedHere(path) {
		return nil
	}
	return parse(path)
}

func parse(path string) *Record {
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil
	}
	defer file.Close()
	if info, err := file.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	text, err := io.ReadAll(io.LimitReader(file, maxSize))
	n := &Record{Path: path}
	if err != nil || json.Unmarshal(text, n) != nil || n.NodeID == "" || !strings.HasSuffix(filepath.Base(path), "-"+n.NodeID+".json") {
		return nil // a corrupt ID could make remove delete another directory
	}
	return n
}

// ownedHere reports whether a file is this user's or root's, and no link.
func ownedHere(path string) bool {
	info, err := os.Lstat(path)
	if err != nil || info.Mode()&os.ModeSymlink != 0 {
		return false
	}
	s, is := info.Sys().(*syscall.Stat_t)
	return is && (s.Uid == 0 || int(s.Uid) == os.Geteuid())
}
