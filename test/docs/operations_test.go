//go:build integration

package docs

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Every command in the operations guide runs verbatim in the situation that it is meant for.
// packaging/check and members.sh run the commands that need systemd.
func TestOperations(t *testing.T) {
	t.Parallel()
	operating := func(name string) string { return read(t, filepath.Join("..", "..", "docs", "operating", name+".md")) }
	var page string
	for _, name := range []string{"servers", "certificates", "maintenance", "recovery", "integrity", "monitoring"} {
		page += operating(name)
	}
	upgrade, _, _ := strings.Cut(operating("upgrading"), "\n## ")
	page += upgrade
	page += sectionOf(t, operating("troubleshooting"), "A host or a disk has failed")
	page += sectionOf(t, operating("lost-host"), "Set up the new host") // test/e2e runs the sections before it
	// The remedies in the generated table of problems are templates. TestCommandLinesAreValid checks them.
	page = regexp.MustCompile(`(?m)^\| \S+ \| (critical|warning) \|.*$`).ReplaceAllString(page, "")
	story := read(t, filepath.Join("testdata", "operations.sh"))
	install := read(t, filepath.Join("..", "..", "packaging", "check")) + read(t, filepath.Join("testdata", "members.sh"))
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
			t.Errorf("the page has `%s`, which none of operations.sh, members.sh and packaging/check runs", command)
		}
	}
	bin := build(t)
	if printed, err := shell(t, bin, t.TempDir(), story); err != nil {
		t.Errorf("%v\n%s", err, printed)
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
	for _, found := range regexp.MustCompile("`((?:supnode|systemctl|curl) [^`]+)`|(?m)^((?:supnode|systemctl|apt) .*?)(?:  .*)?$").FindAllStringSubmatch(page, -1) {
		if command := found[1] + found[2]; !strings.HasPrefix(command, "supnode start ") {
			commands = append(commands, command)
		}
	}
	return commands
}
