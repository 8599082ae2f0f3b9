//go:build linux

package account

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/supnode/supnode/internal/host/durable"
	sup "github.com/supnode/supnode/supervisor"
)

// The script setup-accounts creates the users supnode-app1, supnode-app2, … and their common group.
const (
	userPrefix, poolGroup = "supnode-app", "supnode-apps"
	// It asks for IDs in this range, by which a node recognizes the files of another host's accounts.
	firstPoolID, lastPoolID = 60801, 61100
)

// IsPoolID reports whether a user ID is that of an app's account on some host.
func IsPoolID(uid uint32) bool { return firstPoolID <= uid && uid <= lastPoolID }

// abandonWithin is how long an account stays taken after a start has asked for it. The preparation of a start that
// was cancelled may still give files to the account.
const abandonWithin = 10 * time.Second

// Pool gives each app an account of its own. The file N.app in its directory names the app of account N, which
// keeps that account until all others are taken and nothing of the app remains.
type Pool struct {
	// ActiveApps returns the apps that have a command, which may have no process yet. Set it before the first start.
	ActiveApps func() map[sup.Name]bool

	dir    string
	traces []string // globs of the files that accounts may own or be admitted to
	gid    uint32   // of poolGroup
	lookUp func(name string) (*user.User, error)

	mu      sync.Mutex // also orders changes of access lists
	numbers map[sup.Name]int
	askedAt map[int]time.Time
}

// OpenPool opens the pool that is recorded in dir. traces are globs of further files that keep an account taken.
func OpenPool(dir string, traces ...string) (*Pool, error) {
	gid, err := lookUpGroup(poolGroup)
	if err != nil {
		return nil, fmt.Errorf("the accounts of apps are missing; run /usr/share/supnode/setup-accounts: %w", err)
	}
	id, err := strconv.ParseUint(gid, 10, 32)
	if err != nil {
		return nil, err
	}
	traces = append(traces, "/proc/[0-9]*", "/tmp/*", "/var/tmp/*", "/dev/shm/*", "/run/lock/*")
	return openPool(dir, traces, uint32(id), user.Lookup)
}

func openPool(dir string, traces []string, gid uint32, lookUp func(string) (*user.User, error)) (*Pool, error) {
	p := &Pool{dir: dir, traces: traces, gid: gid, lookUp: lookUp, numbers: map[sup.Name]int{}, askedAt: map[int]time.Time{}}
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		number, isRecord := strings.CutSuffix(e.Name(), ".app")
		n, notNumber := strconv.Atoi(number)
		if !isRecord || notNumber != nil {
			continue
		}
		app, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			return nil, err
		}
		p.numbers[sup.Name(strings.TrimSpace(string(app)))] = n
	}
	return p, err
}

// Has reports whether credentials are those of one of the pool's accounts. Both may be nil.
func (p *Pool) Has(c *Credentials) bool {
	return p != nil && c != nil && slices.Contains(c.Groups, p.gid)
}

func (p *Pool) user(n int) (*user.User, error) { return p.lookUp(userPrefix + strconv.Itoa(n)) }

// userOf returns the account of an app, whose home it creates. Without an app, as in a preflight check, it returns
// any account and changes nothing.
func (p *Pool) userOf(app sup.Name) (_ *user.User, err error) {
	if app == "" {
		return p.user(1)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	n := p.numbers[app]
	if n == 0 {
		if n, err = p.assign(app); err != nil {
			return nil, err
		}
	}
	p.askedAt[n] = time.Now()
	u, err := p.user(n)
	if err != nil {
		return nil, err
	}
	if err := os.Mkdir(u.HomeDir, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
		return nil, err
	}
	uid, _ := strconv.Atoi(u.Uid)
	gid, _ := strconv.Atoi(u.Gid)
	return u, os.Lchown(u.HomeDir, uid, gid)
}

// assign records the account of a new app. It prefers one that no app has had.
func (p *Pool) assign(app sup.Name) (int, error) {
	apps, traced := map[int]sup.Name{}, p.tracedIDs()
	for other, n := range p.numbers {
		apps[n] = other
	}
	size, active := 0, p.ActiveApps()
	for _, reuse := range []bool{false, true} {
		for n := 1; ; n++ {
			if apps[n] != "" && !reuse {
				continue
			}
			u, err := p.user(n)
			if errors.As(err, new(user.UnknownUserError)) {
				size = n - 1
				break
			} else if err != nil {
				return 0, err
			}
			mayStart := active[apps[n]] || time.Since(p.askedAt[n]) < abandonWithin
			if files, _ := os.ReadDir(u.HomeDir); len(files) > 0 || traced[u.Uid] || mayStart {
				continue
			}
			if err := durable.WriteFile(filepath.Join(p.dir, strconv.Itoa(n)+".app"), []byte(app+"\n")); err != nil {
				return 0, err
			}
			delete(p.numbers, apps[n])
			p.numbers[app] = n
			return n, nil
		}
	}
	return 0, fmt.Errorf("all %d accounts for apps on this node are taken; to free one, delete the volumes of a removed app, "+
		"and its home in %s", size, p.dir)
}

// tracedIDs returns the users that have a process or a file, or are admitted to a directory.
func (p *Pool) tracedIDs() map[string]bool {
	ids := map[string]bool{}
	for _, glob := range p.traces {
		paths, _ := filepath.Glob(glob) // the globs are valid
		for _, path := range paths {
			info, err := os.Lstat(path)
			if err != nil {
				continue
			}
			owner := info.Sys().(*syscall.Stat_t).Uid
			ids[fmt.Sprint(owner)] = true
			if owner != 0 { // an app can put any user on the list of its own directory
				continue
			}
			for _, uid := range admitted(path) {
				ids[fmt.Sprint(uid)] = true
			}
		}
	}
	return ids
}
