//go:build linux

package account

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func TestResolve(t *testing.T) {
	for _, c := range []struct {
		allowed           Allowed
		user, group, want string
	}{
		{Allowed{"nobody"}, "root", "", "add it to exec.users (now: nobody)"},
		{Allowed{"nobody"}, "", "0", "a user in exec.users must be a member"},
		{nil, "ghost-user", "", "does not exist on this node"},
	} {
		if _, _, err := c.allowed.Resolve(c.user, c.group); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
	if who, _, err := (Allowed{}).Resolve("", ""); who != nil || err != nil {
		t.Errorf("supnode's own user: %+v, %v", who, err)
	}
	who, env, err := Allowed{"nobody"}.Resolve("", "")
	if os.Geteuid() == 0 && (err != nil || who.UID != 65534 || !slices.Contains(env, "USER=nobody")) {
		t.Errorf("the default user: %+v, %q, %v", who, env, err)
	}
}

func TestEnviron(t *testing.T) {
	got := Environ([]string{"HOME=/root", "A=1", "USER=root"}, []string{"HOME=/home/a"})
	if !slices.Equal(got, []string{"HOME=/home/a", "A=1"}) {
		t.Errorf("got %q", got)
	}
}
