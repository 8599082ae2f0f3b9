//go:build integration

package docs

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/test/machine"
)

func TestMain(m *testing.M) {
	machine.ExitIfShort()
	machine.Parallel = 3 // the pages compile programs and start real apps, which must be ready within the default timeouts
	os.Exit(machine.Run(m))
}

// pageTimeout limits the run time of a page.
const pageTimeout = 12 * time.Minute

func TestDocumentedCommandsWork(t *testing.T) {
	t.Parallel()
	bin := build(t)
	for _, p := range localParts {
		t.Run(p.page, func(t *testing.T) {
			t.Parallel()
			runPart(t, p, bin)
		})
	}
}

// build builds supnode and returns its directory.
func build(t *testing.T) string {
	t.Helper()
	for _, tool := range []string{"unshare", "ip", "pkill", "curl", "jq"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("%s is not installed (util-linux, iproute2, procps, curl and jq have what the pages use)", tool)
		}
	}
	return filepath.Dir(machine.Program(t, "cmd/supnode"))
}

// shell runs a script in dir in private network and PID namespaces, so that its ports are free and
// no process outlives it.
func shell(t *testing.T, bin, dir, script string) (printed string, err error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), pageTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "unshare", append(unshareArgs(t), "bash", "-c", "ip link set lo up\n"+read(t, "testdata/functions.sh")+script)...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"))
	cmd.WaitDelay = 10 * time.Second
	out, err := cmd.CombinedOutput()
	return string(out), errors.Join(err, ctx.Err())
}

// runPart runs a part in an empty directory, after starting the single node if it refers to that.
func runPart(t *testing.T, p part, bin string) {
	all := p.steps(t)
	if strings.Contains(p.text(t), "getting-started.md#start-a-single-node)") {
		for i := range all {
			// The children of these pages are shells that print something and then exit or become sleep.
			all[i].run = strings.ReplaceAll(all[i].run, "\nsupnode logs ", "\nawait \"! pgrep -x 'sh|dash'\"; supnode logs ")
		}
		all = append(part{page: "start/getting-started.md", from: "Start a single node", actions: "single-node"}.steps(t), all...)
	}
	for i := range all { // keep leases from expiring on a busy machine
		all[i].run = strings.Replace(all[i].run, "\ncluster:\n", "\ncluster:\n  lease_ttl: "+machine.Lease.String()+"\n", 1)
	}
	runSteps(t, p.path(), bin, all)
}

// steps returns the steps of a part with its actions, if it has any.
func (p part) steps(t *testing.T) []step {
	t.Helper()
	text := p.text(t)
	all := steps(text)
	for i := range all {
		all[i].path = p.path()
	}
	if p.actions != "" {
		if err := addActions(all, text, read(t, "testdata/pages/"+p.actions+".sh")); err != nil {
			t.Fatal(err)
		}
	}
	return all
}

// Some parts run only in the release tier, which would find a reworded sentence too late.
func TestActionsFindTheirSteps(t *testing.T) {
	for _, p := range verbatimAll {
		t.Run(p.page, func(t *testing.T) {
			if len(p.steps(t)) == 0 {
				t.Error("the part has no commands")
			}
		})
	}
}

// runSteps runs steps of the page at path and compares their output.
func runSteps(t *testing.T, path, bin string, all []step) {
	if len(all) == 0 {
		t.Fatalf("%s has no commands", path)
	}
	printed, err := shell(t, bin, t.TempDir(), script(all)+"no_node_crashed\n")
	compareSteps(t, path, all, printed, err)
}

// compareSteps checks the output and the error of the steps' script.
func compareSteps(t *testing.T, path string, all []step, printed string, err error) {
	got := outputs(printed)
	for i, s := range all {
		path := cmp.Or(s.path, path)
		switch {
		case i >= len(got):
			t.Fatalf("%s:%d was not reached: %v\n%s", path, s.line, err, printed)
		case !fits(s.expect, got[i]):
			t.Errorf("%s:%d prints\n%s\nwhere the page says\n%s", path, s.line, strings.Join(got[i], "\n"), strings.Join(s.expect, "\n"))
		}
	}
	if err != nil {
		t.Errorf("%s: %v", path, err)
	}
}

// unshareArgs returns the unshare arguments that create private namespaces.
func unshareArgs(t *testing.T) []string {
	words := []string{"--net", "--pid", "--fork", "--mount-proc", "--kill-child"}
	if os.Geteuid() != 0 {
		words = append(words, "--map-root-user")
	}
	if out, err := exec.Command("unshare", append(words, "ip", "link", "set", "lo", "up")...).CombinedOutput(); err != nil {
		t.Skipf("cannot create a network namespace: %v %s", err, out)
	}
	return words
}

func TestConfigExampleIsComplete(t *testing.T) {
	t.Parallel()
	page, dir := read(t, "../../docs/reference/config.md"), t.TempDir()
	// The reader's data directory may belong to another user.
	config := strings.Replace(first(page, "yaml"), "/var/lib/supnode", "data", 1)
	if err := os.WriteFile(filepath.Join(dir, "n1.yaml"), []byte(config), 0o644); err != nil {
		t.Fatal(err)
	}
	if out, err := shell(t, build(t), dir, "set -e\n"+first(page, "sh")+"supnode config check n1.yaml"); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
