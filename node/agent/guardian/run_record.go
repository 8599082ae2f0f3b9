//go:build linux

package guardian

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// runRecord maps a data directory to the node running in it. It is stored outside the directory, so
// that leftover processes can be found even after the directory is wiped.
type runRecord struct {
	DataDir string `json:"data_dir"`
	NodeID  string `json:"node_id"`
	PID     int    `json:"pid"`   // of supnode
	Start   uint64 `json:"start"` // of supnode, in clock ticks since boot

	path string
}

// leftoverTimeout bounds the wait for a previous node's processes to die.
const leftoverTimeout = 5 * time.Second

// maxRunRecord limits the size of a record.
const maxRunRecord = 64 << 10

// runRecordDirs returns directories that a reboot clears. Records are written to the first writable
// one and read from all.
var runRecordDirs = func() []string {
	return []string{"/run/supnode/nodes", fmt.Sprintf("/dev/shm/supnode-%d", os.Geteuid())}
}

// runRecordName returns a record's file name, or a glob if nodeID is "*". dataDir must exist.
func runRecordName(dataDir, nodeID string) (name, resolved string, err error) {
	if resolved, err = filepath.Abs(dataDir); err == nil {
		resolved, err = filepath.EvalSymlinks(resolved)
	}
	return fmt.Sprintf("%x-%s.json", sha256.Sum256([]byte(resolved)), nodeID), resolved, err
}

// writeRunRecord writes this node's record. It removes stale records of the same data directory
// after killing their processes.
func writeRunRecord(dataDir, nodeID string) (*runRecord, error) {
	name, dir, err := runRecordName(dataDir, nodeID)
	if err != nil {
		return nil, err
	}
	self, _ := readStat(os.Getpid())
	n := &runRecord{DataDir: dir, NodeID: nodeID, PID: os.Getpid(), Start: self.start}
	text, err := json.Marshal(n)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), leftoverTimeout)
	defer cancel()
	for _, former := range staleRunRecords(dataDir) {
		if _, err := KillLeftovers(ctx, former.NodeID); err == nil {
			former.remove()
		} // else the next start tries again
	}
	var failed error
	for _, dir := range runRecordDirs() {
		n.path = filepath.Join(dir, name)
		err := os.MkdirAll(dir, 0o755)
		if err == nil && !ownedHere(dir) {
			err = fmt.Errorf("%s is owned by another user", dir)
		}
		if err == nil {
			err = os.WriteFile(n.path, text, 0o644)
		}
		if err == nil {
			return n, nil
		}
		failed = errors.Join(failed, err)
	}
	return nil, failed
}

// socketDir returns the directory of the node's child sockets.
func (n *runRecord) socketDir() string { return filepath.Join(filepath.Dir(n.path), n.NodeID) }

// remove deletes the record and the child sockets. It does nothing if n is nil.
func (n *runRecord) remove() {
	if n != nil {
		_ = errors.Join(os.Remove(n.path), os.RemoveAll(n.socketDir()))
	}
}

// FormerNodes returns the IDs of nodes that ran in dataDir and whose supnode process has exited or
// is exiting.
func FormerNodes(dataDir string) (ids []string) {
	for _, n := range staleRunRecords(dataDir) {
		ids = append(ids, n.NodeID)
	}
	return ids
}

func staleRunRecords(dataDir string) (list []*runRecord) {
	pattern, resolved, err := runRecordName(dataDir, "*")
	if err != nil {
		return nil
	}
	for _, dir := range runRecordDirs() {
		paths, _ := filepath.Glob(filepath.Join(dir, pattern))
		for _, path := range paths {
			n := readRunRecord(path)
			if n == nil || n.DataDir != resolved {
				continue
			}
			if s, there := readStat(n.PID); !there || s.start != n.Start || s.ending() {
				list = append(list, n)
			}
		}
	}
	return list
}

// readRunRecord returns nil unless path is a valid record owned by this user or root.
func readRunRecord(path string) *runRecord {
	info, err := os.Lstat(path)
	if err != nil || !info.Mode().IsRegular() || info.Size() > maxRunRecord || !ownedHere(path) {
		return nil
	}
	text, err := os.ReadFile(path)
	n := &runRecord{path: path}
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
