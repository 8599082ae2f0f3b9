package fileperm

import (
	"os/user"
	"strconv"
)

// ServiceAccount is the user and group that the packaged service runs as.
const ServiceAccount = "supnode"

// ServiceGroup returns the group ID of ServiceAccount, if it exists on this host.
func ServiceGroup() (gid int, found bool) {
	g, err := user.LookupGroup(ServiceAccount)
	if err == nil {
		gid, err = strconv.Atoi(g.Gid)
	}
	return gid, err == nil
}
