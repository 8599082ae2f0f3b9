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
	var page string
	for _, name := range []string{"operations", "servers", "replace-host", "certificates", "maintenance", "recovery", "integrity", "monitoring"} {
		page += read(t, filepath.Join("..", "..", "docs", "operating", name+".md"))
	}
	upgrade, _, _ := strings.Cut(read(t, filepath.Join("..", "..", "docs", "operating", "upgrading.md")), "\n## ")
	page += upgrade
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
