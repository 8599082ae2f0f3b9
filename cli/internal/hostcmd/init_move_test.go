package hostcmd

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/cli/internal/provision"
	"github.com/supnode/supnode/cli/internal/session"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/expect"
)

func TestMoveIsTestedAndConfirmed(t *testing.T) {
	dir := t.TempDir()
	const ssh = "#!/bin/sh\ncat > /dev/null\ncase \"$*\" in *root@host1*'probe 127.0.0.9/7101'*) echo \"$ANSWER\" ;; *) exit 1; esac\n"
	expect.NoError(t, os.WriteFile(filepath.Join(dir, "ssh"), []byte(ssh), 0o755))
	expect.NoError(t, os.WriteFile(provision.LoginFile(dir, "n1"), []byte("root@host1\n"), 0o600))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	move := provision.Change{Node: provision.Node{Host: provision.Host{Name: "n2", Address: "127.0.0.9", Port: 7101}}, MovesFrom: "127.0.0.2:7101"}
	for _, c := range []struct {
		yes, dryRun  bool
		answer, want string
	}{
		{want: "add --yes to change it, or write n2=127.0.0.2:7101,127.0.0.9"},
		{yes: true},
		{dryRun: true},
		{yes: true, answer: "@blocked no answer", want: "n1 cannot connect to n2 at 127.0.0.9:7101: no answer"},
	} {
		t.Setenv("ANSWER", c.answer)
		var out, warnings strings.Builder
		s := &setup{
			command: &command{Session: &session.Session{}},
			plan:    &provision.Plan{Dir: dir}, decision: &provision.Decision{Changes: []provision.Change{move}, Witnesses: []sup.NodeName{"n1", "n3"}},
		}
		s.In, s.Out, s.Err = strings.NewReader("yes\n"), &out, &warnings
		s.options.yes, s.options.ssh.DryRun = c.yes, c.dryRun
		if err := s.approveMoves(t.Context()); (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: got %v", c, err)
		} else if err == nil && (!strings.Contains(warnings.String(), "not tested from n3") || strings.Contains(warnings.String(), "from n1")) {
			t.Errorf("%+v: the warnings are %q", c, &warnings)
		}
	}
}
