package remote

import (
	"strings"
	"testing"
)

func TestLoginUsers(t *testing.T) {
	for _, c := range []struct{ flag, saved, configured, want string }{
		{"", "", "me", "root me"},
		{"", "", "ubuntu", "ubuntu root"},
		{"", "root", "ubuntu", "root ubuntu"},
		{"deploy", "root", "ubuntu", "deploy"},
	} {
		if got := strings.Join(loginUsers(c.flag, c.saved, c.configured, "me"), " "); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestRefusedUserIsNotAnUnreachableHost(t *testing.T) {
	for stderr, want := range map[string]bool{
		"ssh: connect to host n1 port 22: Connection refused":                     true,
		"me@n1: Permission denied (publickey).":                                   false,
		"Received disconnect from n1 port 22:2: Too many authentication failures": false,
	} {
		if got := isUnreachable(&sshError{255, stderr}); got != want {
			t.Errorf("%s: got %t", stderr, got)
		}
	}
}
