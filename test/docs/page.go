package docs

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// step is an sh block, with the output block that follows it, if any.
type step struct {
	path   string
	line   int
	run    string
	expect []string
}

var (
	codeBlock = regexp.MustCompile("(?ms)^ *```(\\w*)\n(.*?)^ *```")
	// savedAs matches the end of the text before a block that the reader saves as a file.
	savedAs = regexp.MustCompile("\\bas\\s`([\\w./-]+)`:\n\n$")
)

// steps returns the sh blocks of a page, and a step that writes each of its files.
func steps(page string) (all []step) {
	for _, at := range codeBlock.FindAllStringSubmatchIndex(page, -1) {
		before, kind, text := page[:at[0]], page[at[2]:at[3]], strings.TrimSuffix(page[at[4]:at[5]], "\n")
		line := strings.Count(before, "\n") + 1
		switch file := savedAs.FindStringSubmatch(before); {
		case file != nil:
			all = append(all, step{line: line, run: fmt.Sprintf("install -D -m 644 /dev/stdin %s << 'END'\n%s\nEND", file[1], text)})
		case kind == "sh":
			all = append(all, step{line: line, run: text})
		case kind == "output":
			for line := range strings.SplitSeq(text, "\n") {
				all[len(all)-1].expect = append(all[len(all)-1].expect, strings.TrimSpace(line)) // a block in a list is indented
			}
		}
	}
	return all
}

// addActions adds what a reader does between the commands of a page, such as waiting or editing a
// file. Each action begins with "## TEXT" and replaces the first step after that text of the page,
// which it runs by calling the function "block".
func addActions(all []step, page, actions string) error {
	for _, action := range strings.Split("\n"+actions, "\n## ")[1:] {
		text, commands, _ := strings.Cut(action, "\n")
		at := strings.Index(strings.ReplaceAll(page, "\n", " "), text)
		i := slices.IndexFunc(all, func(s step) bool { return at >= 0 && s.line > strings.Count(page[:at], "\n") })
		if i < 0 {
			return fmt.Errorf("no commands follow %q", text)
		}
		all[i].run = fmt.Sprintf("block() {\n%s\n}\n%s", all[i].run, commands)
	}
	return nil
}

const mark = "@@@ step"

// script runs the steps in one shell that stops at the first command that fails, with a mark before the output of each.
func script(all []step) string {
	var b strings.Builder
	b.WriteString("set -eu -o pipefail\nexec 2>&1\n")
	for i, s := range all {
		fmt.Fprintf(&b, "echo '%s %d'\n%s\n", mark, i, s.run)
	}
	fmt.Fprintf(&b, "echo '%s %d'\n", mark, len(all))
	return b.String()
}

// notice matches bash's message about a killed job, which can appear inside another command's
// output, and what supnode says about a request that is slow on a busy machine.
var notice = regexp.MustCompile(`^bash: line \d+: +\d+ Killed |^waiting: `)

// outputs splits what the script printed.
func outputs(printed string) (all [][]string) {
	for line := range strings.Lines(printed) {
		line = strings.TrimRight(line, "\n")
		if strings.HasPrefix(line, mark) {
			all = append(all, nil)
		} else if len(all) > 0 && !notice.MatchString(line) {
			all[len(all)-1] = append(all[len(all)-1], line)
		}
	}
	return all
}

var spaces = regexp.MustCompile(`\s+`)

// fits reports whether lines match the expected output, ignoring column widths. … matches any text
// within a line or, on its own, any lines.
func fits(expect, lines []string) bool {
	if len(expect) == 0 {
		return len(lines) == 0
	}
	if expect[0] == "…" {
		for skip := 0; skip <= len(lines); skip++ {
			if fits(expect[1:], lines[skip:]) {
				return true
			}
		}
		return false
	}
	return len(lines) > 0 && fit(expect[0], lines[0]) && fits(expect[1:], lines[1:])
}

func fit(expect, line string) bool {
	pattern := strings.ReplaceAll(regexp.QuoteMeta(spaces.ReplaceAllString(expect, " ")), "…", ".*")
	return regexp.MustCompile("^ ?" + pattern + " ?$").MatchString(spaces.ReplaceAllString(line, " "))
}
