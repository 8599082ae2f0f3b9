//go:build linux

package account

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"os/user"
	"strings"
	"sync"
	"time"
)

// In a static binary, package os/user reads only /etc/passwd and /etc/group. Accounts from LDAP, SSSD
// and other NSS sources are found through the host's getent and id.

const (
	nssTimeout = 10 * time.Second
	// nssTTL lets commands that start together share a lookup.
	nssTTL = time.Second
)

var (
	errNoAccount = errors.New("does not exist on this node")
	nssLookups   sync.Map // command line to func() (string, error)
)

func queryNSS(command ...string) (string, error) {
	key := strings.Join(command, " ")
	lookup, _ := nssLookups.LoadOrStore(key, sync.OnceValues(func() (string, error) {
		defer time.AfterFunc(nssTTL, func() { nssLookups.Delete(key) })
		ctx, cancel := context.WithTimeout(context.Background(), nssTimeout)
		defer cancel()
		c := exec.CommandContext(ctx, command[0], command[1:]...)
		c.WaitDelay = time.Second // an NSS module may leave a daemon that holds the pipe
		out, err := c.Output()
		if err != nil {
			return "", fmt.Errorf("cannot be looked up: %s: %w", key, err)
		}
		return strings.TrimSpace(string(out)), nil
	}))
	return lookup.(func() (string, error))()
}

// getent returns the fields of an entry, at least n.
func getent(database, key string, n int) ([]string, error) {
	const notFound = 2
	line, err := queryNSS("getent", database, "--", key)
	if fields := strings.Split(line, ":"); len(fields) >= n {
		return fields, nil
	}
	exit, _ := errors.AsType[*exec.ExitError](err)
	if err == nil || errors.Is(err, exec.ErrNotFound) || exit != nil && exit.ExitCode() == notFound {
		return nil, errNoAccount
	}
	return nil, err
}

// lookUpUser finds a user by name or ID.
func lookUpUser(name string) (*user.User, error) {
	for _, lookup := range []func(string) (*user.User, error){user.Lookup, user.LookupId} {
		if u, err := lookup(name); err == nil {
			return u, nil
		}
	}
	f, err := getent("passwd", name, 6)
	if err != nil {
		return nil, fmt.Errorf("user %q %w", name, err)
	}
	return &user.User{Username: f[0], Uid: f[2], Gid: f[3], HomeDir: f[5]}, nil
}

// lookUpGroup returns the ID of a group, given its name or ID.
func lookUpGroup(name string) (string, error) {
	for _, lookup := range []func(string) (*user.Group, error){user.LookupGroup, user.LookupGroupId} {
		if g, err := lookup(name); err == nil {
			return g.Gid, nil
		}
	}
	f, err := getent("group", name, 3)
	if err != nil {
		return "", fmt.Errorf("group %q %w", name, err)
	}
	return f[2], nil
}

// groupsOf returns the IDs of all groups of a user.
func groupsOf(u *user.User) ([]string, error) {
	ids, err := queryNSS("id", "-G", "--", u.Username)
	if errors.Is(err, exec.ErrNotFound) {
		return u.GroupIds()
	}
	if err != nil {
		return nil, fmt.Errorf("the groups of user %q %w", u.Username, err)
	}
	return strings.Fields(ids), nil
}
