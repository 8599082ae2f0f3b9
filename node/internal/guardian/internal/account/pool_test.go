//go:build linux

package account

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

// testHost has a pool of three accounts, which the password database does not know.
type testHost struct {
	*testing.T
	dir string
}

func newTestHost(t *testing.T) testHost {
	machine.NeedOtherUsers(t)
	h := testHost{t, t.TempDir()}
	expect.NoError(t, os.Chmod(filepath.Dir(h.dir), 0o755))
	expect.NoError(t, os.Chmod(h.dir, 0o755))
	expect.NoError(t, os.Mkdir(h.dir+"/files", 0o755))
	return h
}

// open is a start of the node.
func (h testHost) open() *Pool {
	p, err := openPool(h.dir, []string{h.dir + "/files/*"}, firstPoolID-1, func(name string) (*user.User, error) {
		n, _ := strconv.Atoi(strings.TrimPrefix(name, userPrefix))
		if n > 3 {
			return nil, user.UnknownUserError(name)
		}
		id := strconv.Itoa(firstPoolID + n - 1)
		return &user.User{Uid: id, Gid: id, Username: name, HomeDir: fmt.Sprint(h.dir, "/", n)}, nil
	})
	expect.NoError(h, err)
	p.ActiveApps = func() map[sup.Name]bool { return nil }
	return p
}

func (h testHost) credentials(p *Pool, app sup.Name) *Credentials {
	h.Helper()
	u, err := p.userOf(app)
	expect.NoError(h, err)
	id, _ := strconv.Atoi(u.Uid)
	return &Credentials{UID: uint32(id), GID: uint32(id), Groups: []uint32{p.gid}}
}

func (h testHost) run(as *Credentials, script string) error {
	cmd := exec.Command("/bin/sh", "-ec", script)
	cmd.Dir, cmd.SysProcAttr = h.dir, &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: as.UID, Gid: as.GID, Groups: as.Groups}}
	return cmd.Run()
}

func TestAccountIsReusedOnlyWithoutFiles(t *testing.T) {
	h := newTestHost(t)
	p := h.open()
	a, b, c := h.credentials(p, "a"), h.credentials(p, "b"), h.credentials(p, "c")
	refused := func(why string) {
		t.Helper()
		if _, err := p.userOf("d"); err == nil || !strings.Contains(err.Error(), "all 3 accounts") {
			t.Fatalf("%s: got %v, want a refusal", why, err)
		}
	}
	refused("the apps are about to start")
	expect.NoError(t, h.run(a, "touch 1/.npmrc"))
	expect.NoError(t, os.Mkdir(h.dir+"/files/volume", 0o700))
	expect.NoError(t, b.Adopt(h.dir+"/files/volume"))
	expect.NoError(t, os.Mkdir(h.dir+"/files/bundle", 0o700))
	if err := p.Share(h.dir+"/files/bundle", 0o5, c); err != nil {
		t.Skipf("needs access control lists: %v", err)
	}
	p = h.open()
	refused("each app has left something")
	expect.NoError(t, os.Remove(h.dir+"/files/volume"))
	for _, p := range []*Pool{p, h.open()} {
		if d, again := h.credentials(p, "d"), h.credentials(p, "c"); d.UID != b.UID || again.UID != c.UID {
			t.Errorf("d has %d and c has %d, want %d and %d", d.UID, again.UID, b.UID, c.UID)
		}
	}
}

func TestAccountIsReusedSoonAfterItsCommandHasEnded(t *testing.T) {
	h := newTestHost(t)
	synctest.Test(t, func(t *testing.T) {
		h := testHost{t, h.dir}
		p := h.open()
		p.ActiveApps = func() map[sup.Name]bool { return map[sup.Name]bool{"slow": true} }
		slow := h.credentials(p, "slow")
		for i := range 200 {
			time.Sleep(6 * time.Second)
			if run := h.credentials(p, sup.Name(fmt.Sprint("run", i))); run.UID == slow.UID {
				t.Fatalf("run %d got the account %d of an app that is still starting, want another", i, run.UID)
			}
		}
	})
}

func TestSharedDirectoryAdmitsOnlyItsApps(t *testing.T) {
	h := newTestHost(t)
	p := h.open()
	a, b, c := h.credentials(p, "a"), h.credentials(p, "b"), h.credentials(p, "c")
	named := &Credentials{UID: 4242, GID: 4242}
	for _, who := range []*Credentials{b, a, nil, named, a} {
		if err := p.Share(h.dir+"/files", 0o5, who); err != nil {
			t.Skipf("needs access control lists: %v", err)
		}
	}
	for who, want := range map[*Credentials]bool{a: true, b: true, c: false, named: true} {
		if err := h.run(who, "cd files; ls"); (err == nil) != want || h.run(who, "touch files/x 2> /dev/null") == nil {
			t.Errorf("user %d can write, or reads with the result %v; admitted = %t", who.UID, err, want)
		}
	}
}

func TestBundleOfAnAppIsClosedToOtherUsersUntilOneRunsIt(t *testing.T) {
	h := newTestHost(t)
	p := h.open()
	app, local := h.credentials(p, "a"), &Credentials{UID: 4242, GID: 4242}
	expect.NoError(t, os.Chmod(h.dir+"/files", 0o700)) // as it is unpacked
	for i, step := range []struct {
		runs   *Credentials
		isOpen bool
	}{{app, false}, {app, false}, {local, true}, {app, true}} {
		if err := p.Share(h.dir+"/files", 0o5, step.runs); err != nil {
			t.Skipf("needs access control lists: %v", err)
		}
		expect.NoError(t, h.run(app, "cd files; ls"))
		if err := h.run(local, "cd files; ls"); (err == nil) != step.isOpen {
			t.Errorf("after start %d, a local user reads with the result %v; want access = %t", i+1, err, step.isOpen)
		}
	}
}

func TestBundleOfAContainerIsClosedToTheUsersOfTheHost(t *testing.T) {
	h := newTestHost(t)
	p, cache := h.open(), h.dir+"/files"
	app, named, local := h.credentials(p, "a"), &Credentials{UID: 4242, GID: 4242}, &Credentials{UID: 4243, GID: 4243}
	start := func(p *Pool, tree string, who *Credentials, isContainer bool) {
		t.Helper()
		expect.NoError(t, os.Mkdir(cache+"/"+tree, 0o700))
		expect.NoError(t, p.Enclose(cache, who, isContainer))
		if err := p.Share(cache+"/"+tree, 0o5, who); err != nil {
			t.Skipf("needs access control lists: %v", err)
		}
	}
	wantAccess := func(who *Credentials, tree string, want bool) {
		t.Helper()
		if err := h.run(who, "ls files/"+tree); (err == nil) != want {
			t.Errorf("user %d reads the tree %q with the result %v; want access = %t", who.UID, tree, err, want)
		}
	}
	start(p, "named", named, false)
	start(p, "container", nil, true)
	start(p, "app", app, false)
	wantAccess(named, "named", true)
	wantAccess(app, "app", true)
	wantAccess(app, "container", false)
	wantAccess(local, "container", false)
	wantAccess(local, "named", false)

	start(nil, "without-accounts", local, false)
	wantAccess(local, "without-accounts", true)
	expect.NoError(t, os.Chmod(cache, 0o750))
	start(p, "root", &Credentials{}, false)
	start(p, "later", app, false)
	wantAccess(local, "root", true) // as the workers of nginx do
}

func TestAdoptionStaysInTheDirectory(t *testing.T) {
	h := newTestHost(t)
	p := h.open()
	before, after := h.credentials(p, "a"), h.credentials(p, "b")
	expect.NoError(t, os.WriteFile(h.dir+"/key", nil, 0o600))
	expect.NoError(t, h.run(before, "umask 077; mkdir 1/db; touch 1/db/rows; ln 1/db/rows 1/rows; ln -s ../key 1/soft"))
	expect.NoError(t, os.Link(h.dir+"/key", h.dir+"/1/hard"))
	expect.NoError(t, after.Adopt(h.dir+"/1"))
	expect.NoError(t, h.run(after, "echo row >> 1/db/rows"))
	if h.run(after, "cat key 2> /dev/null") == nil {
		t.Error("a link gave away a file of the host")
	}
}

func TestLinkedFilesFollowTheirAppInAVolumeOfRoot(t *testing.T) {
	h := newTestHost(t)
	p := h.open()
	before, after := h.credentials(p, "a"), h.credentials(p, "b")
	expect.NoError(t, h.run(before, "umask 077; mkdir 1/v 1/v/db; touch 1/v/db/rows 1/key; ln 1/v/db/rows 1/key 1/v"))
	expect.NoError(t, errors.Join(os.Chown(h.dir+"/1/v", 0, 0), os.Chmod(h.dir+"/1/v", 0o777), os.Chmod(h.dir+"/1", 0o777)))
	expect.NoError(t, after.Inherit(h.dir+"/1/v"))
	expect.NoError(t, h.run(after, "echo row >> 1/v/rows"))
	if h.run(after, "cat 1/v/key 2> /dev/null") == nil {
		t.Error("a link gave away a file outside the volume")
	}
}

func TestPoolNeverLeadsToRoot(t *testing.T) {
	p := newTestHost(t).open()
	for _, allowed := range []Allowed{nil, {Auto}, {Auto, "nobody"}} {
		for _, c := range [][2]string{{"root", ""}, {"0", ""}, {"", "0"}} {
			if who, _, err := allowed.Resolve(p, "a", c[0], c[1]); err == nil {
				t.Errorf("exec.users %v allows the user %q and the group %q: %v", allowed, c[0], c[1], who)
			}
		}
		if who, _, err := allowed.Resolve(p, "a", "", ""); err != nil || !p.Has(who) {
			t.Errorf("exec.users %v: the default is %v, %v, want the app's account", allowed, who, err)
		}
	}
	for pool, allowed := range map[*Pool]Allowed{nil: {Auto, "nobody"}, p: {"nobody"}} {
		if _, env, err := allowed.Resolve(pool, "a", "", ""); err != nil || env[1] != "USER=nobody" {
			t.Errorf("exec.users %v: the default is %v, %v, want nobody", allowed, env, err)
		}
	}
}
