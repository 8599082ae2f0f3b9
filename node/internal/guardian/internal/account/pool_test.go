//go:build linux

package account

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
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

// open is a start of the node in an unprivileged LXC container, where apps get the numbered accounts.
func (h testHost) open() *Pool {
	h.write("proc/self/uid_map", "0 100000 65536\n")
	return h.openWith(Host{CanMount: true})
}

func (h testHost) openWith(host Host) *Pool {
	h.write("etc/passwd", "root:x:0:0::/root:/bin/sh")
	h.write("etc/group", "root:x:0:\n")
	host.Dir, host.Volumes, host.Uploads = h.dir, h.dir+"/volumes", h.dir+"/files"
	if host.GuardianIsCurrent == nil {
		host.GuardianIsCurrent = func() bool { return true }
	}
	p, err := openPool(host, firstNumberedID-1, h.dir, func(name string) (*user.User, error) {
		n, _ := strconv.Atoi(strings.TrimPrefix(name, numberedPrefix))
		if n > 3 {
			return nil, user.UnknownUserError(name)
		}
		id := strconv.Itoa(firstNumberedID + n - 1)
		return &user.User{Uid: id, Gid: id, Username: name, HomeDir: fmt.Sprint(h.dir, "/", n)}, nil
	})
	expect.NoError(h, err)
	p.ActiveApps = func() map[sup.Name]bool { return nil }
	return p
}

func (h testHost) write(name, text string) {
	path := filepath.Join(h.dir, name)
	expect.NoError(h, errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)))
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

// shopID must never change, because files on shared storage have it.
const shopID = 2084219534

func TestIDFollowsFromTheNameWhereProgramsFindIt(t *testing.T) {
	oldGuardian := func() bool { return false }
	for name, c := range map[string]struct {
		host  Host
		files map[string]string
		want  uint32
	}{
		"a new host": {
			Host{CanMount: true}, map[string]string{"proc/self/uid_map": "  0  0 4294967295\n", "1.app": "blog\n"}, shopID,
		},
		"a record of 0.13":   {Host{CanMount: true}, map[string]string{"2.app": "shop\n"}, 60802},
		"a guardian of 0.13": {Host{CanMount: true, GuardianIsCurrent: oldGuardian}, nil, 60801},
		"unprivileged LXC":   {Host{CanMount: true}, map[string]string{"proc/self/gid_map": "0 100000 65536\n"}, 60801},
		"only nss-systemd":   {Host{}, map[string]string{"etc/nsswitch.conf": "passwd: files systemd\n"}, shopID},
		"no way to an entry": {Host{}, map[string]string{"etc/nsswitch.conf": "passwd: files # systemd\n"}, 60801},
		"a recorded name":    {Host{}, map[string]string{"2084219534.name": "shop\n"}, shopID},
	} {
		h := newTestHost(t)
		for file, text := range c.files {
			h.write(file, text)
		}
		if got := h.credentials(h.openWith(c.host), "shop").UID; got != c.want {
			t.Errorf("%s: the app has the ID %d, want %d", name, got, c.want)
		}
	}
}

// upgradeInPlace returns the pool of a host on which 0.13 has given out every account, and whose guardian still runs.
func (h testHost) upgradeInPlace() *Pool {
	for n := 1; n <= 3; n++ {
		h.write(fmt.Sprint(n, ".app"), fmt.Sprintln("removed", n))
	}
	h.write("etc/nsswitch.conf", "passwd: files systemd\n")
	return h.openWith(Host{CanMount: true, GuardianIsCurrent: func() bool { return false }})
}

func TestFullHostDerivesIDsAfterAnUpgradeInPlaceIfItCan(t *testing.T) {
	h := newTestHost(t)
	p := h.upgradeInPlace()
	p.host.HidesProcesses = true
	if got := h.credentials(p, "shop").UID; got != shopID {
		t.Errorf("the app has the ID %d, want %d", got, shopID)
	}
}

func TestFullHostStillTakesNewAppsAfterAnUpgradeInPlace(t *testing.T) {
	h := newTestHost(t)
	p := h.upgradeInPlace()
	h.write("1/.npmrc", "")
	h.write("3/.npmrc", "")
	h.write("tmp/public", "")
	expect.NoError(t, os.Chmod(h.dir+"/tmp", 0o777|os.ModeSticky))
	expect.NoError(t, h.run(&Credentials{UID: 60802, GID: 60802}, "umask 077; echo token > tmp/session"))

	shop := h.credentials(p, "shop")
	if shop.UID != 60802 {
		t.Errorf("the app has the ID %d, want the numbered one with an empty home", shop.UID)
	}
	if h.run(shop, "cat tmp/session || cat tmp/*/session") == nil {
		t.Error("the app reads a file of the account's former app")
	}
	if u, err := p.userOf("blog"); err == nil || !strings.Contains(err.Error(), "systemctl restart supnode") {
		t.Errorf("with files in every other home, userOf() = %v, %v, want the advice to restart the service", u, err)
	}
}

func TestHostRefusesASecondNameForAnID(t *testing.T) {
	h := newTestHost(t)
	h.credentials(h.openWith(Host{CanMount: true}), "app7764")
	if u, err := h.openWith(Host{CanMount: true}).userOf("app14168"); err == nil || !strings.Contains(err.Error(), "2052943414") {
		t.Errorf("userOf() = %v, %v, want a refusal that names the ID", u, err)
	}
}

func TestJobsWithNamesOfTheirOwnUseNothingUp(t *testing.T) {
	h := newTestHost(t)
	synctest.Test(t, func(t *testing.T) {
		h := testHost{t, h.dir}
		p, bundle := h.openWith(Host{CanMount: true}), h.dir+"/files"
		p.ActiveApps = func() map[sup.Name]bool { return map[sup.Name]bool{"shop": true} }
		shop := h.credentials(p, "shop")
		if err := p.Share(bundle, 0o5, shop); err != nil {
			t.Skipf("needs access control lists: %v", err)
		}
		jobs := 2 * maxAdmitted
		if machine.Integration {
			jobs = 1000
		}
		for i := range jobs {
			time.Sleep(6 * time.Second)
			expect.NoError(t, p.Share(bundle, 0o5, h.credentials(p, sup.Name(fmt.Sprint("job", i)))))
		}
		if uids := admitted(bundle); len(uids) > maxAdmitted || !slices.Contains(uids, shop.UID) {
			t.Errorf("the bundle admits %v, want at most %d users, among them %d", uids, maxAdmitted, shop.UID)
		}
		if entries, _ := filepath.Glob(h.dir + "/run/*/*.user"); len(entries) > 30 {
			t.Errorf("/run has %d entries, want only those of recent jobs", len(entries))
		}
		passwd, _ := p.Entries(shop)
		if text, err := os.ReadFile(passwd); !strings.Contains(string(text), "/bin/sh\nsupnode-2084219534:x:2084219534:") {
			t.Errorf("the running app has the entries %q, %v", text, err)
		}
	})
}

func TestNumberedAccountPassesOnNoFiles(t *testing.T) {
	h := newTestHost(t)
	p := h.open()
	a, _, _ := h.credentials(p, "a"), h.credentials(p, "b"), h.credentials(p, "c")
	if _, err := p.userOf("d"); err == nil || !strings.Contains(err.Error(), "all 3 accounts") {
		t.Fatalf("while the apps are about to start, got %v, want a refusal", err)
	}
	expect.NoError(t, h.run(a, "echo token > 1/.npmrc"))
	h.write("files/n1/tree/source", "")
	expect.NoError(t, os.Chmod(h.dir+"/files/n1/tree", 0o700))
	if err := p.Share(h.dir+"/files/n1/tree", 0o5, a); err != nil {
		t.Skipf("needs access control lists: %v", err)
	}
	h.write("volumes/n1/b/data/copy/rows", "")
	p = h.open()
	p.ActiveApps = func() map[sup.Name]bool { return map[sup.Name]bool{"c": true} }

	d := h.credentials(p, "d")
	if again := h.credentials(h.open(), "d"); d.UID != a.UID || again.UID != a.UID {
		t.Fatalf("d has the IDs %d and %d, want %d, whose app has neither a command nor a volume", d.UID, again.UID, a.UID)
	}
	if h.run(d, "cat 1/.npmrc || cat retired/*/.npmrc || cat files/n1/tree/source") == nil {
		t.Error("d reads a file of the account's former app")
	}
	if kept, _ := filepath.Glob(h.dir + "/retired/a-*/.npmrc"); len(kept) != 1 {
		t.Error("the home of the former app is lost")
	}
}

func TestNumberedAccountPassesOnNoFilesOfASharedTmp(t *testing.T) {
	h := newTestHost(t)
	h.write("tmp/public", "")
	expect.NoError(t, os.Chmod(h.dir+"/tmp", 0o777|os.ModeSticky))
	p := h.openWith(Host{})
	a, _, _ := h.credentials(p, "a"), h.credentials(p, "b"), h.credentials(p, "c")
	expect.NoError(t, h.run(a, "umask 077; echo token > tmp/session"))

	d := h.credentials(h.openWith(Host{}), "d")
	if d.UID != a.UID {
		t.Fatalf("d has the ID %d, want the first idle one, %d", d.UID, a.UID)
	}
	if h.run(d, "cat tmp/session || cat tmp/*/session") == nil {
		t.Error("d reads a file of the account's former app")
	}
	expect.NoError(t, h.run(d, "test -e tmp/public"))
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
	if who, _, err := (Allowed{}).Resolve(p, "a", Auto, ""); err != nil || !p.Has(who) {
		t.Errorf("user: auto is %v, %v, want the app's account", who, err)
	}
	for pool, allowed := range map[*Pool]Allowed{nil: {Auto, "nobody"}, p: {"nobody"}} {
		if who, _, err := allowed.Resolve(pool, "a", Auto, ""); err == nil {
			t.Errorf("exec.users %v: user: auto is %v, want a refusal", allowed, who)
		}
		if _, env, err := allowed.Resolve(pool, "a", "", ""); err != nil || env[1] != "USER=nobody" {
			t.Errorf("exec.users %v: the default is %v, %v, want nobody", allowed, env, err)
		}
	}
}
