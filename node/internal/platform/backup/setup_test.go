package backup

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

// slowInit is a restic whose init writes a key, and then its config once the file $0.go exists.
const slowInit = `case $1 in
init)
	[ ! -e "$0.config" ] || { echo config file already exists >&2; exit 1; }
	echo key >> "$0.keys"; until [ -e "$0.go" ]; do sleep 0.01; done; sleep 0.1; touch "$0.config";;
cat) echo '{"id": "r"}'
esac`

func TestInterruptedAndConcurrentSetupsWriteOneKey(t *testing.T) {
	r, files := fakeRestic(t, slowInit)
	s := &Service{config: Config{Dir: r.dir}}
	ctx, interrupt := context.WithCancel(t.Context())
	var setups sync.WaitGroup
	setups.Go(func() { _, _, _ = s.open(ctx, r.repository) })
	await.Nil(t, "init writes its key", func() error { _, err := os.Stat(files + ".keys"); return err })
	interrupt()
	for range 3 {
		setups.Go(func() {
			if id, _, err := s.open(t.Context(), r.repository); id != "r" || err != nil {
				t.Errorf("got %q, %v", id, err)
			}
		})
	}
	expect.NoError(t, os.WriteFile(files+".go", nil, 0o600))
	setups.Wait()
	if keys, _ := os.ReadFile(files + ".keys"); string(keys) != "key\n" {
		t.Errorf("the keys are %q", keys)
	}
}

func TestRepeatedSetupJoinsTheRunningOne(t *testing.T) {
	l, _ := newWorld(t, "db pgdata").leader()
	running := &job{request: jobRequest{SetUp: &repository{Location: "a"}}}
	l.jobs["first"] = running
	for location, joins := range map[string]bool{"a": true, "b": false} {
		if j, err := l.findJob(jobRequest{ID: location, SetUp: &repository{Location: location}}); err != nil || (j == running) != joins {
			t.Errorf("%s: joined is %t, %v", location, j == running, err)
		}
	}
	l.running.Wait()
}

// restic uses the first key that the password opens, so a stray key can go unnoticed at first.
func TestEveryKeyIsChecked(t *testing.T) {
	r, _ := fakeRestic(t, `case $* in list*) echo good stray;; *=stray) echo config or key stray is damaged >&2; exit 1;; *) echo {}; esac`)
	s := &Service{config: Config{Dir: r.dir}}
	if _, _, err := s.open(t.Context(), r.repository); !strings.Contains(fmt.Sprint(err), "has a stray key") {
		t.Errorf("got %v", err)
	}
}

func TestRepositoryOfCrashedInitIsRefusedUntilRepaired(t *testing.T) {
	machine.SkipUnlessLong(t)
	for _, dir := range []string{"/usr/bin", "/opt/restic/bin"} {
		t.Run(dir, func(t *testing.T) {
			t.Setenv("PATH", dir)
			if _, err := exec.LookPath("restic"); err != nil {
				t.Skip("needs restic in ", dir)
			}
			s := &Service{config: Config{Dir: t.TempDir()}}
			r := repository{Location: t.TempDir(), Env: map[string]string{"RESTIC_PASSWORD": "choose-a-long-password"}}
			expect.NoError(t, os.CopyFS(r.Location+"/keys", os.DirFS("../../../../test/e2e/testdata/restic/keys")))
			stray, _ := filepath.Glob(r.Location + "/keys/*")
			if _, _, err := s.open(t.Context(), r); !strings.Contains(fmt.Sprint(err), "has a stray key") {
				t.Errorf("got %v", err)
			}
			expect.NoError(t, os.Remove(stray[0]))
			_, _, err := s.open(t.Context(), r)
			expect.NoError(t, err)
		})
	}
}
