//go:build integration

package docs

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/test/machine"
)

const readme = "../../README.md"

// readmeSteps returns the steps of one section of the README.
func readmeSteps(t *testing.T, heading string) []step {
	before, rest, _ := strings.Cut(read(t, readme), "## "+heading+"\n")
	section, _, _ := strings.Cut(rest, "\n## ")
	all := steps(section)
	if len(all) == 0 {
		t.Fatalf("the README has no commands under %q", heading)
	}
	for i := range all {
		all[i].line += strings.Count(before, "\n") + 1
	}
	return all
}

func TestReadmeServers(t *testing.T) {
	t.Parallel()
	bin := build(t)
	// Where the reader waits a moment, the test waits for a condition.
	adapt := strings.NewReplacer(
		"\ncluster:\n", fmt.Sprintf("\ncluster:\n  lease_ttl: %v\n", machine.Stretch(5*time.Second)),
		"& done", `& done; disown -a; await '[ "$(supnode nodes list | grep -cw up)" = 3 ]'`,
		"sleep 2", "await 'supnode events pool --addr 127.0.0.1:8101,127.0.0.1:8102 | has migrated'",
	)
	all := []step{{run: `ln -s "$(command -v supnode)" .`}}
	for _, s := range readmeSteps(t, "Run three servers") {
		s.run = adapt.Replace(s.run)
		all = append(all, s)
	}
	runSteps(t, readme, bin, all)
}

// The harness builds programs, so it runs in the repository and not in a network namespace. It checks
// deadlines, so it does not run beside the other pages.
func TestReadmeChaosRun(t *testing.T) {
	s := readmeSteps(t, "Check it under faults")[0]
	cmd := exec.CommandContext(t.Context(), "sh", "-c", fmt.Sprintf("%s --ttl %v", s.run, machine.Stretch(3*time.Second)))
	cmd.Dir = "../.."
	out, err := cmd.CombinedOutput()
	if err != nil || !fits(s.expect, strings.Split(strings.TrimSpace(string(out)), "\n")) {
		t.Errorf("%s: %v\n%s", s.run, err, out)
	}
}
