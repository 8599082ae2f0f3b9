//go:build linux

package guardian

import (
	"cmp"
	"fmt"
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"
)

// account holds the credentials of a command.
type account struct {
	UID    uint32   `cbor:"1,keyasint"`
	GID    uint32   `cbor:"2,keyasint"`
	Groups []uint32 `cbor:"3,keyasint,omitempty"`
}

// find resolves a command's user and group, either of which may be empty. It returns the account, or
// nil if the command keeps supnode's credentials, and the user's environment variables.
func (u Users) find(name, group string) (a *account, env []string, err error) {
	if name == "" && group == "" && len(u) == 0 {
		if me, err := user.Current(); err == nil && os.Getenv("HOME") == "" { // as in root's systemd services
			env = variablesOf(me)
		}
		return nil, env, nil
	}
	own := strconv.Itoa(os.Geteuid())
	if len(u) == 0 {
		u = Users{own}
	}
	found, err := lookUpUser(cmp.Or(name, u[0]))
	if err != nil {
		return nil, nil, err
	}
	if !u.any(func(allowed *user.User) bool { return allowed.Uid == found.Uid }) {
		return nil, nil, fmt.Errorf("user %q is not allowed on this node; add it to exec.users (now: %s)", name, strings.Join(u, ", "))
	}
	gid := found.Gid
	if group != "" {
		if gid, err = u.findGroup(group); err != nil {
			return nil, nil, err
		}
	}
	if found.Uid == own && (group == "" || gid == strconv.Itoa(os.Getegid())) {
		return nil, variablesOf(found), nil
	}
	if own != "0" {
		return nil, nil, fmt.Errorf("only root can change a command's user or group, and supnode runs as user %s; "+
			"under systemd, set User=root with systemctl edit supnode", own)
	}
	a, err = newAccount(found, gid)
	return a, variablesOf(found), err
}

func (u Users) any(match func(*user.User) bool) bool {
	return slices.ContainsFunc(u, func(name string) bool {
		found, err := lookUpUser(name)
		return err == nil && match(found)
	})
}

// findGroup returns the ID of a group, unless it would grant more access than the allowed users have.
func (u Users) findGroup(name string) (string, error) {
	gid, err := lookUpGroup(name)
	if err == nil && !u.any(func(allowed *user.User) bool {
		groups, _ := groupsOf(allowed)
		return allowed.Uid == "0" || slices.Contains(groups, gid)
	}) {
		err = fmt.Errorf("group %q is not allowed on this node; a user in exec.users must be a member", name)
	}
	return gid, err
}

func newAccount(u *user.User, gid string) (*account, error) {
	groups, err := groupsOf(u)
	if err != nil {
		return nil, err
	}
	var ids []uint32
	for _, text := range append([]string{u.Uid, gid}, groups...) {
		n, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return nil, fmt.Errorf("user %q: %w", u.Username, err)
		}
		ids = append(ids, uint32(n))
	}
	return &account{UID: ids[0], GID: ids[1], Groups: ids[2:]}, nil
}

func variablesOf(u *user.User) []string {
	return []string{"HOME=" + u.HomeDir, "USER=" + u.Username, "LOGNAME=" + u.Username}
}

// inherited returns supnode's environment with the variables of the command's user applied.
func inherited(own, users []string) []string {
	if users == nil {
		return own
	}
	return append(users, slices.DeleteFunc(slices.Clone(own), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return name == "HOME" || name == "USER" || name == "LOGNAME"
	})...)
}
