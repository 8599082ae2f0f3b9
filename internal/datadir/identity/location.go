package identity

import (
	"cmp"
	"fmt"
	"os"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// location identifies where state.db is stored. A copy differs in inode or file system; a cloned
// disk differs in disk or machine ID.
type location struct {
	device, inode uint64
	machine       string // empty where the host has no machine id, as in some containers
	// Identifiers that survive device renumbering; empty if unknown.
	system string // the file system
	disk   string // the disk, as the hardware or the volume manager calls it
}

// same reports whether now is the same file as p. A renumbered device must also be the same disk,
// because a clone has the same file system ID.
func (p location) same(now location) bool {
	if p.inode != now.inode || p.machine != now.machine || p.system != "" && now.system != "" && p.system != now.system {
		return false
	}
	return p.device == now.device || p.system != "" && p.system == now.system && p.disk != "" && p.disk == now.disk
}

func (p location) String() string {
	m := cmp.Or(p.machine, "without id")
	return fmt.Sprintf("inode %d of device %d:%d on machine %s", p.inode, unix.Major(p.device), unix.Minor(p.device), m)
}

// machineIDs are the files that hold a machine's id; the first ID found is used.
var machineIDs = []string{"/etc/machine-id", "/var/lib/dbus/machine-id"}

// locate returns the location of a file.
func locate(path string) (location, error) {
	var st unix.Stat_t
	if err := unix.Stat(path, &st); err != nil {
		return location{}, fmt.Errorf("stat %s: %w", path, err)
	}
	p := location{device: uint64(st.Dev), inode: st.Ino}
	p.system, p.disk = fileSystem(path), disk(uint64(st.Dev))
	for _, f := range machineIDs {
		if b, err := os.ReadFile(f); err == nil {
			if p.machine = strings.TrimSpace(string(b)); p.machine != "" {
				break
			}
		}
	}
	return p, nil
}

// CopiedError means that a data directory was copied or moved.
type CopiedError struct {
	Dir        string
	Node       sup.NodeName
	made, here location
}

func (e *CopiedError) Error() string {
	return fmt.Sprintf("the data directory %s of node %s is a copy, or was moved to another disk or machine (created as %v, now %v): "+
		"two nodes must not share an identity. If the original will never be started again, run: supnode nodes adopt %s. "+
		"Otherwise, start this node with an empty node.data_dir and a new node.name", e.Dir, e.Node, e.made, e.here, e.Dir)
}
