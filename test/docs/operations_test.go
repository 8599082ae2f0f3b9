//go:build integration

package docs

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Every command in the operations guide runs verbatim in the situation that it is meant for.
// packaging/check, members.sh and ssh.sh run the commands that need systemd.
func TestOperations(t *testing.T) {
	t.Parallel()
	// Other tests run the remaining parts of these pages.
	withOutput := []part{
		{page: "operating/hosts.md", to: growth.from},
		{page: "operating/hosts.md", from: growth.to, to: removal.from},
		{page: "operating/recovery.md", from: "Save and restore a snapshot", to: freeSpace.from},
	}
	page := ""
	for _, p := range append(withOutput,
		part{page: "operating/recovery.md", from: "Repair damaged data"},
		part{page: "operating/monitoring.md", to: "Get notified"},
		part{page: "operating/upgrading.md", to: "When guardians need a restart"},
	) {
		page += p.text(t)
	}
	story := read(t, filepath.Join("testdata", "operations.sh"))
	install := read(t, filepath.Join("..", "..", "packaging", "check")) + read(t, "testdata/members.sh") + read(t, "testdata/ssh.sh")
	run := map[string]bool{}
	for _, line := range regexp.MustCompile(`(?m)\bon \S+ ((?:supnode|systemctl|curl) .*)$`).FindAllStringSubmatch(story, -1) {
		command, _, _ := strings.Cut(line[1], " | ")
		run[strings.ReplaceAll(command, "$h", "n2")] = true
	}
	of := commandsOf(page)
	if len(of) < 15 {
		t.Fatalf("only %d commands are found on the page: %q", len(of), of)
	}
	for _, command := range of {
		command, _, _ = strings.Cut(command, " | ")
		if !run[command] && !strings.Contains(install, command) {
			t.Errorf("the page has `%s`, which neither a script in testdata nor packaging/check runs", command)
		}
	}
	bin := build(t)
	printed, err := shell(t, bin, t.TempDir(), story)
	if err != nil {
		t.Fatalf("%v\n%s", err, printed)
	}
	for _, p := range withOutput {
		for _, s := range p.steps(t) {
			anywhere := slices.Compact(slices.Concat([]string{"…"}, s.expect, []string{"…"}))
			if !fits(anywhere, strings.Split(printed, "\n")) {
				t.Errorf("%s:%d: no command printed\n%s", p.page, s.line, strings.Join(s.expect, "\n"))
			}
		}
	}
}

// commandsOf returns the commands in a page's code spans and blocks. It omits `supnode start`,
// which getting-started.md covers.
func commandsOf(page string) (commands []string) {
	found := regexp.MustCompile("`((?:supnode|systemctl|curl) [^`]+)`").FindAllStringSubmatch(page, -1)
	for _, s := range steps(page) {
		found = append(found, regexp.MustCompile(`(?m)^ *((?:supnode|systemctl|apt) .*?)(?:  .*)?$`).FindAllStringSubmatch(s.run, -1)...)
	}
	for _, m := range found {
		if !strings.HasPrefix(m[1], "supnode start ") {
			commands = append(commands, m[1])
		}
	}
	return commands
}
