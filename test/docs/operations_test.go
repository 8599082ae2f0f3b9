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
	operating := func(name string) string { return read(t, filepath.Join("..", "..", "docs", "operating", name+".md")) }
	var page string
	for _, name := range []string{"servers", "maintenance", "recovery", "integrity", "monitoring"} {
		page += operating(name)
	}
	upgrade, _, _ := strings.Cut(operating("upgrading"), "\n## ")
	page += upgrade
	page += sectionOf(t, operating("troubleshooting"), "A host or a disk has failed")
	page += sectionOf(t, operating("lost-host"), "Set up the new host") // test/e2e runs the sections before it
	// The remedies in the generated table of problems are templates. TestCommandLinesAreValid checks them.
	page = regexp.MustCompile(`(?m)^\| \S+ \| (critical|warning) \|.*$`).ReplaceAllString(page, "")
	story := read(t, filepath.Join("testdata", "operations.sh"))
	install := read(t, filepath.Join("..", "..", "packaging", "check")) + read(t, "testdata/members.sh") + read(t, "testdata/ssh.sh")
	run := map[string]bool{}
	for _, line := range regexp.MustCompile(`(?m)\bon \S+ ((?:supnode|systemctl|curl) .*)$`).FindAllStringSubmatch(story, -1) {
		command, _, _ := strings.Cut(line[1], " | ")
		run[strings.ReplaceAll(command, "$h", "n2")] = true
	}
	of := commandsOf(page)
	if len(of) < 40 {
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
	for _, name := range []string{"servers", "maintenance", "recovery"} {
		for _, s := range steps(operating(name)) {
			anywhere := slices.Compact(slices.Concat([]string{"…"}, s.expect, []string{"…"}))
			if !fits(anywhere, strings.Split(printed, "\n")) {
				t.Errorf("%s.md:%d: no command printed\n%s", name, s.line, strings.Join(s.expect, "\n"))
			}
		}
	}
}

// sectionOf returns the text under a second-level heading.
func sectionOf(t *testing.T, page, heading string) string {
	t.Helper()
	_, rest, ok := strings.Cut(page, "\n## "+heading+"\n")
	if !ok {
		t.Fatalf("there is no section %q", heading)
	}
	text, _, _ := strings.Cut(rest, "\n## ")
	return text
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
