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
