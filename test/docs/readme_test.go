//go:build integration

package docs

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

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
	runSteps(t, readme, build(t), readmeServerSteps(t))
}

func TestReadmeShowsWhyARequestIsRefused(t *testing.T) {
	t.Parallel()
	all := readmeServerSteps(t)
	request := slices.IndexFunc(all, func(s step) bool { return strings.Contains(s.run, "curl") })
	all[request].run = strings.Replace(all[request].run, "/bin/sleep", "/bin/missing", 1)
	all[request].expect = []string{`…"/bin/missing" does not exist…`, "…"}
	runSteps(t, readme, build(t), all[:request+1])
}

// readmeServerSteps returns the example with three servers. It needs supnode in PATH.
func readmeServerSteps(t *testing.T) []step {
	// Where the reader waits a moment, the test waits for a condition.
	adapt := strings.NewReplacer(
		"\ncluster:\n", fmt.Sprintf("\ncluster:\n  lease_ttl: %v\n", machine.Lease),
		"& done", `& done; disown -a 2> /dev/null || true; await '[ "$(supnode nodes list | grep -cw up)" = 3 ]'`,
		"sleep 2", "await 'supnode events pool --addr 127.0.0.1:8101,127.0.0.1:8102 | has migrated'",
	)
	all := []step{{run: `ln -s "$(command -v supnode)" .`}}
	for _, s := range readmeSteps(t, "See a failover") {
		s.run = adapt.Replace(s.run)
		all = append(all, s)
	}
	return all
}

// The harness builds programs, so it runs in the repository and not in a network namespace. It checks
// deadlines, with the README's lease.
func TestReadmeChaosRun(t *testing.T) {
	machine.SkipUnlessTiming(t)
	s := readmeSteps(t, "Check it under faults")[0]
	cmd := exec.CommandContext(t.Context(), "sh", "-c", s.run)
	cmd.Dir = "../.."
	out, err := cmd.CombinedOutput()
	if err != nil || !fits(s.expect, strings.Split(strings.TrimSpace(string(out)), "\n")) {
		t.Errorf("%s: %v\n%s", s.run, err, out)
	}
	if regexp.MustCompile(`on an? (busy|overloaded) machine`).Match(out) {
		t.Errorf("the machine was busy, so these checks decided nothing; run the test again on an idle machine:\n%s", out)
	}
	_, faults, _ := strings.Cut(s.run, "--faults ")
	for fault := range strings.SplitSeq(strings.Fields(faults)[0], ",") {
		if !regexp.MustCompile(fault + ` .*; recovery `).Match(out) {
			t.Errorf("%s was not injected:\n%s", fault, out)
		}
	}
}

// The README's Go program runs its keys, and also the declared children of a tree.
func TestReadmeActors(t *testing.T) {
	t.Parallel()
	_, section, _ := strings.Cut(read(t, "../../README.md"), "## Supervise Go actors")
	program := first(section, "go")
	bin, dir := build(t), t.TempDir()
	for name, text := range map[string]string{
		"main.go":    program,
		"stats.yaml": "{name: stats, children: [{id: shards, supervisor: {children: [{id: shard, count: 4, behavior: counters}]}}]}",
		"n1.yaml":    "node: {name: n1, data_dir: data}\ncluster: {lease_ttl: 10s, servers: [{name: n1, addr: 127.0.0.1:7101}]}\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := exec.Command("go", "build", "-o", filepath.Join(dir, "stats"), filepath.Join(dir, "main.go")).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	out, err := shell(t, bin, dir, `set -eux
./stats start --config n1.yaml > n1.log 2>&1 &
until supnode nodes list 2> /dev/null | grep -qw up; do sleep 0.1; done
`+first(section, "sh")+`
test "$(supnode children call counters --key ann@example.com add 3)" = 5
supnode ps counters | grep -F 'counters/"ann@example.com"'
supnode apply stats.yaml
test "$(supnode children call stats/shards/shard.4 add 2)" = 2
supnode restart stats/shards/shard.4
test "$(supnode children call stats/shards/shard.4 add 3)" = 5
`)
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
