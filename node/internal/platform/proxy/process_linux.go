package proxy

import (
	"cmp"
	"errors"
	"os"
	"os/user"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// dropPrivileges lets the proxy of a node that is root run as the user that the installation has created for it,
// because it parses the requests of visitors. Only the gate of a private container needs a capability.
func dropPrivileges(attributes *syscall.SysProcAttr, servesContainers bool) error {
	if os.Geteuid() != 0 {
		return nil
	}
	u, err := user.Lookup(processName)
	if errors.As(err, new(user.UnknownUserError)) {
		return nil
	} else if err != nil {
		return err
	}
	uid, uidErr := strconv.ParseUint(u.Uid, 10, 32)
	gid, gidErr := strconv.ParseUint(u.Gid, 10, 32)
	attributes.Credential = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	if servesContainers {
		attributes.AmbientCaps = []uintptr{unix.CAP_NET_ADMIN}
	}
	return cmp.Or(uidErr, gidErr)
}
