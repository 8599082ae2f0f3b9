package architecture

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/expect"
)

// applicationPackages returns the packages that architecture.md lists for applications.
func applicationPackages(t *testing.T) (names []string) {
	page, err := os.ReadFile("../../docs/internals/architecture.md")
	expect.NoError(t, err)
	list := regexp.MustCompile(`(?s)Applications import .*?\n\n`).Find(page)
	for _, match := range regexp.MustCompile("`([a-z/]+)`").FindAllSubmatch(list, -1) {
		names = append(names, string(match[1]))
	}
	if len(names) == 0 {
		t.Fatal(`architecture.md has no paragraph that begins with "Applications import"`)
	}
	return names
}

// Lists of packages show only the first sentence of each comment.
func TestOnlyPackagesForApplicationsOmitTheWarning(t *testing.T) {
	const format = `{{if and .GoFiles (ne .Name "main")}}{{.ImportPath}} {{.Doc}}{{end}}`
	listing, err := exec.Command("go", "list", "-C", "../..", "-buildvcs=false", "-find", "-f", format, "./...").Output()
	expect.NoError(t, err)
	forApplications := applicationPackages(t)
	for line := range strings.Lines(string(listing)) {
		path, synopsis, _ := strings.Cut(strings.TrimSpace(line), " ")
		name := strings.TrimPrefix(strings.TrimPrefix(path, "github.com/supnode/"), "supnode/")
		if slices.Contains(strings.Split(name, "/"), "internal") {
			continue
		}
		warns, want := strings.Contains(synopsis, " is an implementation detail"), !slices.Contains(forApplications, name)
		if warns != want {
			t.Errorf("the comment of %s begins with %q; calls it an implementation detail = %t, want %t", name, synopsis, warns, want)
		}
	}
}
