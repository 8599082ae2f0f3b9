//go:build linux

package guardian

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/internal/stream/console"
)

func TestManifestCannotSetTheChildSocket(t *testing.T) {
	p := Program{Env: map[string]string{envChildSocket: "/from-env", "A": "b"}}
	env := p.environment(lease.Spawn{}, "n1", "id", []string{envChildSocket + "=/from-file"}, nil)
	if strings.Contains(strings.Join(env, " "), envChildSocket) || !slices.Contains(env, "A=b") {
		t.Errorf("got %q", env)
	}
}

func TestBackupProgramGetsItsOwnPWD(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r, p := newRig(t), script("exec sleep 1000")
	p.Dir = t.TempDir()
	s := r.start(p)
	r.waitStarted(s)
	out := must(os.Create(p.Dir + "/out"))
	defer out.Close()
	q := console.ExecRequest{Command: []string{"env"}, SetPWD: true}
	must(r.Exec(t.Context(), s.Key, s.Inc, q, console.Streams{Files: [3]*os.File{out, out, out}}))
	got := regexp.MustCompile(`(?m)^PWD=.*`).FindAllString(string(must(os.ReadFile(out.Name()))), -1)
	if !slices.Equal(got, []string{"PWD=" + p.Dir}) {
		t.Errorf("got %q", got)
	}
}
