package identity

import (
	"cmp"
	"errors"
	"fmt"
	"hash/fnv"
	"strconv"
	"uuid"
)

// Keys of settingsBucket.
const instanceKey, copyKey = "instance", "copy"

// Instance identifies the directory's lock: one file during one boot of one kernel. Two processes
// with equal instances never run at the same time. A cloned machine has another instance although
// its disk is identical, and so does the same machine after a reboot (P5).
func (i *Identity) Instance() uint64 { return i.instance }

// identifyInstance computes the instance. Releases must agree on the result, because a session
// outlives a restart in place. Without a boot ID, only a lock that was inherited in such a restart
// proves that the instance is the same, and any other start is a new instance.
func (i *Identity) identifyInstance(inheritedLock bool) {
	boot := bootID()
	if saved, err := strconv.ParseUint(i.setting(instanceKey), 10, 64); err == nil && boot == "" && inheritedLock {
		i.instance = saved
		return
	}
	sum := fnv.New64a()
	fmt.Fprint(sum, cmp.Or(boot, uuid.NewV4().String()), " ", i.rec.location.device, " ", i.rec.location.inode)
	i.instance = max(sum.Sum64(), 1)
	text := strconv.FormatUint(i.instance, 10)
	if i.setting(instanceKey) != text {
		_ = i.saveSetting(instanceKey, text) // if this fails, the next start counts as another instance
	}
}

// MarkCopy records that another process runs with this identity, and returns the error to exit with.
// Open then fails until Adopt, so that a service manager cannot restart the copy until it happens to
// find the original down.
func (i *Identity) MarkCopy(evidence string) error {
	return errors.Join(i.copyError(evidence), i.saveSetting(copyKey, evidence))
}

func (i *Identity) copyError(evidence string) error {
	return fmt.Errorf("%s with the same identity: the data directory %s was copied, or the machine was cloned. "+
		"Start this node with an empty node.data_dir and a new node.name. "+
		"If the other one will never be started again, run instead: supnode nodes adopt %s", evidence, i.dir, i.dir)
}
