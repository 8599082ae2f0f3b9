package localdir

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// gitTimeout bounds one run of git.
const gitTimeout = time.Minute

// Checkout is what Git knows about a directory.
type Checkout struct {
	Tracked bool     // it has a tracked file that is not a placeholder
	Ignored []string // relative paths of files and whole directories
}

// Git holds the answers of Git by directory.
type Git map[string]Checkout

// Checkout asks Git about a directory once. Without Git or a repository, nothing is tracked.
func (g Git) Checkout(dir string) Checkout {
	if c, known := g[dir]; known {
		return c
	}
	var c Checkout
	files, _ := listFiles(dir, "--recurse-submodules")
	if slices.ContainsFunc(files, func(name string) bool {
		_, err := os.Lstat(filepath.Join(dir, name))
		return err == nil && name != "." && !IsPlaceholder(name)
	}) {
		ignored, err := listFiles(dir, "--others", "--ignored", "--exclude-standard", "--directory")
		c = Checkout{err == nil, ignored}
	}
	g[dir] = c
	return c
}

// repositoryVariable matches the variables with which a hook would make Git look at another directory.
var repositoryVariable = regexp.MustCompile(`^GIT_(DIR|WORK_TREE|INDEX_FILE)=`)

func listFiles(dir string, flags ...string) (names []string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), gitTimeout)
	defer cancel()
	// A repository's configuration could name any program as its monitor.
	cmd := exec.CommandContext(ctx, "git", append([]string{"-c", "core.fsmonitor=false", "ls-files", "-z"}, flags...)...)
	cmd.Dir, cmd.Env = dir, slices.DeleteFunc(os.Environ(), repositoryVariable.MatchString)
	out, err := cmd.Output()
	if err != nil {
		return nil, err
	}
	for name := range strings.FieldsFuncSeq(string(out), func(r rune) bool { return r == 0 }) {
		names = append(names, filepath.Clean(name))
	}
	return names, nil
}
