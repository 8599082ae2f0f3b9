//go:build linux

package guardian

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

// runWithSecret runs a program whose variable PASSWORD is the secret db, and returns its exit.
func (r *rig) runWithSecret(p Program, value string) agent.Ended {
	r.t.Helper()
	r.index++
	s := spawnOf(r.session, fmt.Sprintf("c%d", r.index), r.index, p)
	s.Secrets = []lease.Secret{{Name: "db", Variables: []string{"PASSWORD"}, Value: []byte(value)}}
	r.Spawn(s)
	return r.waitEnd(s)
}

func script(text string) Program { return Program{Command: "/bin/sh", Args: []string{"-c", text}} }

func TestSecretsAreVariablesAndAreMasked(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := newRig(t)
	if e := r.runWithSecret(script(`echo "${#PASSWORD} <$PASSWORD>"; exit 1`), "hunter2\n"); e.Output != "7 <[redacted]>" {
		t.Errorf("the output is %q", e.Output)
	}
	long := strings.Repeat("s3cr3t-", fsm.MaxWords) // the limit on output cuts it
	if e := r.runWithSecret(script(`echo "$PASSWORD $PASSWORD end"; exit 1`), long); e.Output != "[redacted] end" {
		t.Errorf("the output is %q", e.Output)
	}
	probed := script("exec sleep 1000")
	probed.Liveness = &sup.Liveness{
		Command: []string{"/bin/sh", "-c", `echo "no $PASSWORD"; exit 1`}, Interval: sup.Duration(60e9), Timeout: sup.Duration(30e9), Failures: 1,
	}
	if e := r.runWithSecret(probed, "hunter2"); !strings.HasSuffix(e.Detail, "no [redacted]") {
		t.Errorf("the probe's detail is %q", e.Detail)
	}
	if e := r.runWithSecret(script("true"), "hunter2\x00"); !e.InitFailed || !strings.Contains(e.Detail, "NUL byte") {
		t.Errorf("a binary secret: %+v", e)
	}
}

func TestArgSecretsArriveVerbatimAndAreMasked(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := newRig(t)
	const value = `a "b' $c ${SECRET:A} %41`
	words := []string{"/bin/sh", "-c", `test "$1" = "x$PASSWORD" && echo "$1 $2 <$A>"; exit 1`, "sh", "x${SECRET:A}", "${SECRET:B}${A}"}
	const want = "x[redacted] ${SECRET:B}${A} <>"
	p := Program{Command: words[0], Args: words[1:], ArgSecrets: map[string]string{"A": "db"}}
	if e := r.runWithSecret(p, value+"\n"); e.Output != want {
		t.Errorf("the output is %q", e.Output)
	}
	p.Args = []string{"-c", "exec sleep 1000"}
	p.Liveness = &sup.Liveness{Command: words, Interval: sup.Duration(60e9), Timeout: sup.Duration(30e9), Failures: 1}
	if e := r.runWithSecret(p, value); !strings.HasSuffix(e.Detail, want) {
		t.Errorf("the probe's detail is %q", e.Detail)
	}
}

func TestSecretsObeyDenyEnv(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := newRig(t, func(c *Config) { c.DenyEnv = Deny{"PASS*"} })
	if e := r.runWithSecret(script("true"), "hunter2"); !e.InitFailed || !strings.Contains(e.Detail, "exec.deny_env: PASS*") {
		t.Errorf("got %+v", e)
	}
	p := script("true")
	p.EnvSecret = "db"
	if e := r.runWithSecret(p, "PASSPHRASE=hunter2"); !e.InitFailed || !strings.Contains(e.Detail, "env_secret sets the variable PASSPHRASE") {
		t.Errorf("got %+v", e)
	}
}

func TestFilesBelongToOneIncarnation(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	p := Program{Command: sup.FilesDir + "/run", Dir: sup.FilesDir, Files: map[string]sup.File{
		"run":  {Content: new("#!/bin/sh\necho $FILES_DIR $(wc -c < key) $(cat conf); exit 1\n"), Mode: "700"},
		"key":  {Secret: "db"},
		"conf": {Content: new("${SUPNODE_NODE}:${PASSWORD}"), Expand: true},
	}}
	t.Run("without uploads", func(t *testing.T) {
		if e := newRig(t).runWithSecret(p, "hunter2"); !e.Unfit || !strings.Contains(e.Detail, "exec.uploads") {
			t.Errorf("got %+v", e)
		}
	})
	r := newRig(t, func(c *Config) {
		c.Bundles = struct{ Bundles }{} // the test uses none
		if user := nobody(); user != nil {
			c.Users = Users{fmt.Sprint(user.Uid)}
		}
	})
	parent, err := r.record.MakeExecutableDir()
	if err != nil {
		t.Skip("needs a file system in memory that can execute files:", err)
	}
	if wrong, _ := r.Startable(t.Context(), [][]json.RawMessage{sup.Args(p)}); wrong[0] != "" {
		t.Errorf("the preflight check says: %s", wrong[0])
	}
	e := r.runWithSecret(p, "hunter2\n")
	if dir, rest, _ := strings.Cut(e.Output, " "); filepath.Dir(dir) != parent || rest != "8 n1:[redacted]" {
		t.Errorf("got %+v", e)
	}
	p.Files["other"] = sup.File{Content: new("${TYPO}"), Expand: true}
	if e := r.runWithSecret(p, "hunter2"); !e.InitFailed || !strings.Contains(e.Detail, `"TYPO" is not defined`) {
		t.Errorf("got %+v", e)
	}
	await.True(t, "the files are removed", func() bool {
		left, err := os.ReadDir(parent)
		return err == nil && len(left) == 0
	})
}

func TestDeniedVariablesAreRejected(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "env")
	if err := os.WriteFile(file, []byte("LD_PRELOAD=x\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for where, p := range map[string]Program{"env": {Env: map[string]string{"LD_PRELOAD": "x"}}, "env_file": {EnvFile: []string{file}}} {
		_, _, err := p.environ(Config{DenyEnv: Deny{"LD_*"}}, agent.Spawn{})
		if err == nil || !strings.Contains(err.Error(), where+" sets the variable LD_PRELOAD") {
			t.Errorf("environ with LD_PRELOAD in %s returned %v, want an error that names both", where, err)
		}
	}
}

func TestOversizedArgSecretsAreRefused(t *testing.T) {
	args := []string{strings.Repeat("${SECRET:A}", 3)}
	secrets := []lease.Secret{{Name: "db", Value: bytes.Repeat([]byte("a"), 60000)}}
	for i, p := range []Program{{Args: args}, {Ready: &sup.Ready{Command: args}}, {Liveness: &sup.Liveness{Command: args}}} {
		p.ArgSecrets = map[string]string{"A": "db"}
		if _, err := p.withArgSecrets(secrets); err == nil {
			t.Errorf("program %d was expanded", i)
		}
	}
}
