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
	"time"

	"github.com/prometheus/procfs"
	"github.com/supnode/supnode/internal/host/appid"
	"github.com/supnode/supnode/internal/host/durable"
	sup "github.com/supnode/supnode/supervisor"
)

// poolGroup is the common group of all accounts, which the script setup-accounts creates.
const poolGroup = "supnode-apps"

// IsPoolID reports whether a user ID is that of an app's account on some host.
func IsPoolID(uid uint32) bool {
	return appid.First <= uid && uid <= appid.Last || firstNumberedID <= uid && uid <= lastNumberedID
}

// abandonWithin is how long an account counts as in use after a start has asked for it. The preparation of a start
// that was cancelled may still give files to the account.
const abandonWithin = 10 * time.Second

// Host is what a Pool needs to know about its node.
type Host struct {
	Dir              string // of the homes and the records
	Volumes, Uploads string // they may be empty
	CanMount         bool   // so that commands can get the files of Entries
	HidesProcesses   bool   // the result of ProcHidesOthers
	// GuardianIsCurrent reports whether the running guardian knows about those files.
	GuardianIsCurrent func() bool
}

// ProcHidesOthers reports whether /proc already shows each user only its own processes, as with ProtectProc.
func ProcHidesOthers() (hides bool) {
	mounts, _ := procfs.GetMounts() // without them, hiding the processes again does no harm
	for _, m := range mounts {
		if m.MountPoint == "/proc" { // the last one covers the others
			_, hides = m.SuperOptions["hidepid"]
		}
	}
	return hides
}

// Pool gives each app an account of its own, whose ID follows from the app's name. The file ID.name in its directory
// records that name, so that a second name with the same ID is refused. An app with a record N.app keeps the
// numbered account N instead.
type Pool struct {
	// ActiveApps returns the apps that have a command, which may have no process yet. Set it before the first start.
	ActiveApps func() map[sup.Name]bool

	host   Host
	gid    uint32 // of poolGroup
	root   string // precedes the paths of the system; only tests set it
	lookUp func(name string) (*user.User, error)

	mu        sync.Mutex // also orders changes of access lists
	numbers   map[sup.Name]int
	askedAt   map[sup.Name]time.Time
	collected time.Time
}

// OpenPool opens the pool that is recorded in h.Dir.
func OpenPool(h Host) (*Pool, error) {
	gid, err := lookUpGroup(poolGroup)
	if err != nil {
		return nil, fmt.Errorf("the accounts of apps are missing; run /usr/share/supnode/setup-accounts: %w", err)
	}
	id, err := strconv.ParseUint(gid, 10, 32)
	if err != nil {
		return nil, err
	}
	return openPool(h, uint32(id), "/", user.Lookup)
}

func openPool(h Host, gid uint32, root string, lookUp func(string) (*user.User, error)) (*Pool, error) {
	numbers, err := readNumbers(h.Dir)
	return &Pool{host: h, gid: gid, root: root, lookUp: lookUp, numbers: numbers, askedAt: map[sup.Name]time.Time{}}, err
}

// Has reports whether credentials are those of one of the pool's accounts. Both may be nil.
func (p *Pool) Has(c *Credentials) bool {
	return p != nil && c != nil && slices.Contains(c.Groups, p.gid)
}

// userOf returns the account of an app, whose home it creates. Without an app, as in a preflight check, it returns
// any account and changes nothing.
func (p *Pool) userOf(app sup.Name) (u *user.User, err error) {
	if app == "" {
		return p.derivedUser(appid.First), nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.askedAt[app] = time.Now()
	p.collect()
	if p.numbers[app] == 0 && (p.hasName(app) || p.host.GuardianIsCurrent() && p.canDerive()) {
		u, err = p.derive(app)
	} else {
		u, err = p.number(app)
	}
	if errors.Is(err, errOldGuardian) && p.derivesWithoutGuardian() {
		u, err = p.derive(app)
	}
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

func (p *Pool) derivedUser(id uint32) *user.User {
	text := fmt.Sprint(id)
	return &user.User{Username: derivedPrefix + text, Uid: text, Gid: text, HomeDir: filepath.Join(p.host.Dir, text)}
}

func (p *Pool) nameFile(id uint32) string { return filepath.Join(p.host.Dir, fmt.Sprint(id, ".name")) }

// nameOf returns the app that has had an ID on this host, or "".
func (p *Pool) nameOf(id uint32) (sup.Name, error) {
	text, err := os.ReadFile(p.nameFile(id))
	if errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	return sup.Name(strings.TrimSpace(string(text))), err
}

func (p *Pool) hasName(app sup.Name) bool {
	recorded, _ := p.nameOf(appid.Of(string(app))) // derive reports an error
	return recorded == app
}

// derive records and publishes the account that follows from an app's name.
func (p *Pool) derive(app sup.Name) (*user.User, error) {
	id := appid.Of(string(app))
	u := p.derivedUser(id)
	recorded, err := p.nameOf(id)
	switch {
	case err != nil:
	case recorded == "":
		err = durable.WriteFile(p.nameFile(id), []byte(app+"\n"))
	case recorded != app:
		err = fmt.Errorf("the name %s leads to the user ID %d, which another app has had on this node; rename the app, "+
			"or delete that app's files and then %s and %s", app, id, u.HomeDir, p.nameFile(id))
	}
	if err != nil {
		return nil, err
	}
	return u, p.publish(u)
}

// canDerive reports whether the host has the derived IDs, which an unprivileged LXC container does not, and whether
// programs would find their entries under a current guardian.
func (p *Pool) canDerive() bool {
	findsEntries := p.host.CanMount || p.usesUserDB()
	return findsEntries && p.mapsDerivedIDs("uid_map") && p.mapsDerivedIDs("gid_map")
}

// derivesWithoutGuardian reports whether the host makes up for an old guardian, which hides the arguments of other
// apps only from numbered accounts, and supplies no entries.
func (p *Pool) derivesWithoutGuardian() bool { return p.host.HidesProcesses && p.usesUserDB() }

func (p *Pool) mapsDerivedIDs(file string) bool {
	text, err := os.ReadFile(filepath.Join(p.root, "proc/self", file))
	for line := range strings.Lines(string(text)) {
		var first, outside, count uint64
		_, _ = fmt.Sscan(line, &first, &outside, &count) // a count of 0 maps nothing
		if first <= uint64(appid.First) && uint64(appid.Last) < first+count {
			return true
		}
	}
	return errors.Is(err, os.ErrNotExist) // the kernel has no user namespaces
}

// appsInUse returns the apps that have a command or may be about to get one. It requires p.mu.
func (p *Pool) appsInUse() map[sup.Name]bool {
	apps := map[sup.Name]bool{}
	for app := range p.ActiveApps() {
		apps[app] = true
	}
	for app, at := range p.askedAt {
		if time.Since(at) < abandonWithin {
			apps[app] = true
		} else {
			delete(p.askedAt, app)
		}
	}
	return apps
}

// idsInUse returns the user IDs of appsInUse.
func (p *Pool) idsInUse() map[uint32]bool {
	ids := map[uint32]bool{}
	for app := range p.appsInUse() {
		if n := p.numbers[app]; n == 0 {
			ids[appid.Of(string(app))] = true
		} else if u, err := p.numberedUser(n); err == nil {
			ids[idOf(u)] = true
		}
	}
	return ids
}

func idOf(u *user.User) uint32 {
	id, _ := strconv.ParseUint(u.Uid, 10, 32) // it is numeric on Linux
	return uint32(id)
}
