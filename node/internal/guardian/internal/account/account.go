//go:build linux

package account

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// Credentials are the user and groups of a command.
type Credentials struct {
	UID, GID uint32
	Groups   []uint32
}

// Owner returns the arguments of chown for the command's files. If c is nil, both are -1.
func (c *Credentials) Owner() (uid, gid int) {
	if c == nil {
		return -1, -1
	}
	return int(c.UID), int(c.GID)
}

// Allowed lists the users that commands may run as. The first is the default.
type Allowed []string

// Resolve resolves the user and group of an app's command, either of which may be empty. It returns credentials, or
// nil if the command keeps supnode's, and the user's environment variables. pool may be nil.
func (u Allowed) Resolve(pool *Pool, app sup.Name, name, group string) (a *Credentials, env []string, err error) {
	prefersPool := len(u) == 0 || u[0] == Auto
	if len(u) > 0 && prefersPool {
		u = u[1:]
	}
	switch {
	case name == Auto && (pool == nil || !prefersPool):
		return nil, nil, errors.New("user: auto needs accounts for apps, which this node lacks; " +
			"run /usr/share/supnode/setup-accounts, and make auto the first of exec.users")
	case pool == nil || !prefersPool:
	case name == "" || name == Auto:
		return u.resolveApp(pool, app, group)
	case len(u) == 0:
		return nil, nil, fmt.Errorf("user %q is not allowed on this node; set exec.users: [%s, %[1]s]", name, Auto)
	}
	return u.resolveNamed(name, group)
}

func (u Allowed) resolveApp(pool *Pool, app sup.Name, group string) (*Credentials, []string, error) {
	found, err := pool.userOf(app)
	if err != nil {
		return nil, nil, err
	}
	gid := found.Gid
	if group != "" {
		if gid, err = u.findGroup(group); err != nil {
			return nil, nil, err
		}
	}
	// The groups of the account itself would pass to whichever app gets it.
	a, err := newAccount(found, gid, []string{found.Gid, fmt.Sprint(pool.gid)})
	return a, variablesOf(found), err
}

func (u Allowed) resolveNamed(name, group string) (a *Credentials, env []string, err error) {
	if name == "" && group == "" && len(u) == 0 {
		if me, err := user.Current(); err == nil && os.Getenv("HOME") == "" { // as in root's systemd services
			env = variablesOf(me)
		}
		return nil, env, nil
	}
	own := strconv.Itoa(os.Geteuid())
	if len(u) == 0 {
		u = Allowed{own}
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
		gid, err = u.findGroup(group)
		if err != nil {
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
	groups, err := groupsOf(found)
	if err != nil {
		return nil, nil, err
	}
	a, err = newAccount(found, gid, groups)
	return a, variablesOf(found), err
}

func (u Allowed) any(match func(*user.User) bool) bool {
	return slices.ContainsFunc(u, func(name string) bool {
		found, err := lookUpUser(name)
		return err == nil && match(found)
	})
}

// findGroup returns the ID of a group, unless it would grant more access than the allowed users have.
func (u Allowed) findGroup(name string) (string, error) {
	gid, err := lookUpGroup(name)
	if err == nil && !u.any(func(allowed *user.User) bool {
		groups, _ := groupsOf(allowed)
		return allowed.Uid == "0" || slices.Contains(groups, gid)
	}) {
		err = fmt.Errorf("group %q is not allowed on this node; a user in exec.users must be a member", name)
	}
	return gid, err
}

func newAccount(u *user.User, gid string, groups []string) (*Credentials, error) {
	var ids []uint32
	for _, text := range append([]string{u.Uid, gid}, groups...) {
		n, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return nil, fmt.Errorf("user %q: %w", u.Username, err)
		}
		ids = append(ids, uint32(n))
	}
	return &Credentials{UID: ids[0], GID: ids[1], Groups: ids[2:]}, nil
}

func variablesOf(u *user.User) []string {
	return []string{"HOME=" + u.HomeDir, "USER=" + u.Username, "LOGNAME=" + u.Username}
}

// Environ returns supnode's environment with the variables of the command's user applied.
func Environ(own, users []string) []string {
	if users == nil {
		return own
	}
	return append(users, slices.DeleteFunc(slices.Clone(own), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return name == "HOME" || name == "USER" || name == "LOGNAME"
	})...)
}
