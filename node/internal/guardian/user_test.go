//go:build linux

package guardian

import (
	"os"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/node/internal/guardian/internal/account"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

func TestCommandRunsAsItsUser(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	if os.Geteuid() == 0 {
		machine.NeedOtherUsers(t)
	}
	r := newRig(t, func(c *Config) { c.Users = Users{"nobody"} })
	says := Program{Command: "/bin/sh", Args: []string{"-c", "echo $(id -un) $USER $HOME > /dev/stdout; exit 3"}, Ready: &sup.Ready{After: 3600e9}}
	want := "ended before it was ready: exit status 3: nobody nobody /"
	if uid := os.Geteuid(); uid != 0 && uid != 65534 { // the user "nobody" needs no change
		want = "only root can change a command's user or group"
	}
	for _, name := range []string{"", "nobody", "65534"} {
		says.User = name
		if e := r.waitEnd(r.start(says)); !e.InitFailed || !strings.Contains(e.Detail, want) {
			t.Errorf("user %q: %+v, want %q", name, e, want)
		}
	}
	for name, want := range map[string]string{"root": "add it to exec.users (now: nobody)", "ghost-user": "does not exist on this node"} {
		says.User = name
		if e := r.waitEnd(r.start(says)); !e.InitFailed || !strings.Contains(e.Detail, want) {
			t.Errorf("user %q: %+v, want %q", name, e, want)
		}
	}
	if _, _, err := (account.Allowed{}).Resolve(nil, "", "daemon", ""); err == nil || !strings.Contains(err.Error(), "add it to exec.users") {
		t.Errorf("without exec.users: %v", err)
	}
}

func TestUsersAndGroupsFromNSS(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	machine.NeedOtherUsers(t)
	bin := t.TempDir()
	for name, script := range map[string]string{
		"getent": `case $3 in ldapuser) echo ldapuser:x:61001:61001::/:;; ldapgroup) echo ldapgroup:x:61002:;; *) exit 2; esac`,
		"id":     "echo 61001 61002 61003",
	} {
		if err := os.WriteFile(bin+"/"+name, []byte("#!/bin/sh\n"+script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", bin)
	r := newRig(t, func(c *Config) { c.Users = Users{"ldapuser"} })
	for group, want := range map[string]string{
		"": "61001 61002 61003", "ldapgroup": "61002 61001 61003", "root": "not allowed", "missing": "does not exist",
	} {
		e := r.waitEnd(r.start(Program{Command: "/usr/bin/id", Args: []string{"-G"}, Group: group}))
		if !strings.Contains(e.Output+e.Detail, want) {
			t.Errorf("group %q: got %+v, want %q", group, e, want)
		}
	}
}

func TestSystemdDirectoriesAreNotInherited(t *testing.T) {
	own := []string{"STATE_DIRECTORY=/a", "RUNTIME_DIRECTORY=/a", "CREDENTIALS_DIRECTORY=/a", "APP_DIRECTORY=/b"}
	env := strings.Join(Program{}.environment(lease.Spawn{}, "n1", "id", nil, own), " ")
	if strings.Contains(env, "=/a") || !strings.Contains(env, "=/b") {
		t.Errorf("the environment is %q, want APP_DIRECTORY and none of the directories of systemd", env)
	}
}

func TestAnotherUserInheritsNoCredentials(t *testing.T) {
	own := []string{"PATH=/bin", "AWS_SECRET_ACCESS_KEY=key", "LC_TIME=C", "https_proxy=http://proxy", "JAVA_HOME=/opt", "TZ=UTC"}
	c := Config{InheritEnv: Deny{"JAVA_*"}}
	other := c.inheritedBy(&account.Credentials{UID: uint32(os.Geteuid() + 1)}, own)
	if got, want := strings.Join(other, " "), "PATH=/bin LC_TIME=C https_proxy=http://proxy JAVA_HOME=/opt TZ=UTC"; got != want {
		t.Errorf("another user inherits %s, want %s", got, want)
	}
	if got := c.inheritedBy(nil, own); len(got) != len(own) {
		t.Errorf("the node's own user inherits only %s", got)
	}
}
