package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/internal/inplace"
	"github.com/supnode/supnode/node/identity"
	"github.com/supnode/supnode/node/internal/consensus/view"
)

// crashFile is the file in the data directory that receives the crash output of the Go runtime.
const crashFile = "crash.txt"

// replacedFiles matches the files in a data directory that a node overwrites or deletes by their name alone.
var replacedFiles = []string{
	crashFile, view.File, view.TokenFile,
	identity.RaftDir + "/snapshots/*",
	bundle.StoreDir + "/tmp-[0-9]*",
	bundle.StoreDir + "/" + strings.Repeat("[0-9a-f]", 64),
}

// openDirectory locks the data directory, and makes sure that nothing runs that an earlier process started.
func (n *Node) openDirectory(ctx context.Context, h *inplace.Handover) (err error) {
	if err := n.checkForeignFiles(); err != nil {
		return err
	}
	dir := identity.Options{Dir: n.cfg.DataDir, Name: n.cfg.Name, Wait: lockWait, AcceptCopy: n.cfg.local}
	if h != nil {
		dir.Locked = h.TakeFile(h.DataLock, filepath.Join(n.cfg.DataDir, identity.File))
	}
	n.id, err = identity.Open(ctx, dir)
	switch {
	case err != nil || h != nil:
		return err
	case n.id.IsCopy(): // any process with its ID belongs to the original
		return n.admitCopy(ctx)
	}
	return n.clearLeftovers(ctx)
}

// checkForeignFiles refuses a directory that no node has used, if the node would destroy a file in it.
// Only a program that embeds a node shares its directory. An operator may copy bundles into that of a daemon.
func (n *Node) checkForeignFiles() error {
	if n.process != nil {
		return nil
	}
	var found []string
	for _, pattern := range replacedFiles {
		names, _ := fs.Glob(os.DirFS(n.cfg.DataDir), pattern) // the patterns are valid
		found = append(found, names...)
	}
	found = slices.DeleteFunc(found, func(name string) bool { // a program may create its own crash.txt at every start
		info, err := os.Stat(filepath.Join(n.cfg.DataDir, name))
		return err == nil && info.Mode().IsRegular() && info.Size() == 0
	})
	if len(found) == 0 {
		return nil
	}
	// These are checked last, because a concurrent start creates them first.
	if empty, err := identity.Empty(n.cfg.DataDir); err != nil || !empty {
		return nil // identity.Open reports a damaged directory
	}
	if _, err := os.Stat(n.guardianLock()); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return fmt.Errorf("cannot use %s as a new data directory, because the node would overwrite or delete its file %s: "+
		"move that file, or give the node a directory of its own", n.cfg.DataDir, found[0])
}
