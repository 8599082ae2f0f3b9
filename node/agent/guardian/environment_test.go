//go:build linux

package guardian

import (
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/lease"
)

func TestManifestCannotSetTheChildSocket(t *testing.T) {
	p := Program{Env: map[string]string{envChildSocket: "/from-env", "A": "b"}}
	env := p.environment(lease.Spawn{}, "n1", "id", []string{envChildSocket + "=/from-file"}, nil)
	if strings.Contains(strings.Join(env, " "), envChildSocket) || !slices.Contains(env, "A=b") {
		t.Errorf("got %q", env)
	}
}
