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
		if _, _, err := c.allowed.Resolve(nil, "", c.user, c.group); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("Resolve(%q, %q) with the users %q returned %v, want an error that contains %q",
				c.user, c.group, c.allowed, err, c.want)
		}
	}
	if who, _, err := (Allowed{}).Resolve(nil, "", "", ""); who != nil || err != nil {
		t.Errorf("supnode's own user: %+v, %v", who, err)
	}
	who, env, err := Allowed{"nobody"}.Resolve(nil, "", "", "")
	if os.Geteuid() == 0 {
		switch {
		case err != nil || who.UID != 65534:
			t.Errorf("the default user resolves to %+v, %v; want the UID 65534", who, err)
		case !slices.Contains(env, "USER=nobody"):
			t.Errorf("the default user's environment is %q, want USER=nobody in it", env)
		}
	}
}

func TestEnviron(t *testing.T) {
	got := Environ([]string{"HOME=/root", "A=1", "USER=root"}, []string{"HOME=/home/a"})
	if !slices.Equal(got, []string{"HOME=/home/a", "A=1"}) {
		t.Errorf("got %q", got)
	}
}
