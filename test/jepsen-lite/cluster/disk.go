package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/machine"
)

// CheckDisks returns nil if this machine supports Config.Disks.
func CheckDisks() error {
	dir, err := os.MkdirTemp("", "jepsen-lite-disk-")
	if err != nil {
		return err
	}
	defer os.Remove(dir)
	disk, err := machine.MountDisk(dir)
	if err != nil {
		return err
	}
	return disk.Close()
}

// mountDisk moves the node's data directory to a disk of its own.
func (n *Node) mountDisk() (err error) {
	n.disk, err = machine.MountDisk(n.Data)
	n.Data = filepath.Join(n.Data, "data")
	return err
}

// StallDisks blocks all writes to the data directories of the named nodes.
func (c *Cluster) StallDisks(names ...string) error {
	for _, name := range names {
		disk := c.Node(name).disk
		if disk == nil {
			return fmt.Errorf("%s has no disk of its own", name)
		}
		c.note(name, history.DiskStalled, "")
		if err := disk.Freeze(); err != nil {
			return err
		}
	}
	return nil
}

// ResumeDisks ends the stall of the named nodes' disks.
func (c *Cluster) ResumeDisks(names ...string) (err error) {
	for _, name := range names {
		if disk := c.Node(name).disk; disk != nil {
			c.note(name, history.DiskResumed, "")
			err = errors.Join(err, disk.Thaw())
		}
	}
	return err
}
