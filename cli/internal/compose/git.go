package compose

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

// placeholder matches the files that only keep a directory in a repository, or describe it.
var placeholder = regexp.MustCompile(`(?i)^(\.(git-?|hg)?keep(me)?|\.?placeholder|\.empty|\.git(ignore|attributes)|\.DS_Store|readme(\.(md|txt|rst))?)$`)

// checkout is what Git knows about a directory.
type checkout struct {
	tracked bool     // it has a tracked file that is not a placeholder
	ignored []string // relative paths of files and whole directories
}

// HasWritableDirs reports whether a conversion has met a directory whose mount depends on Known.Volumes.
func (p *Project) HasWritableDirs() bool { return len(p.checkouts) > 0 }

// checkoutOf asks Git about a directory once. Without Git or a repository, nothing is tracked.
func (p *Project) checkoutOf(dir string) checkout {
	if c, known := p.checkouts[dir]; known {
		return c
	}
	var c checkout
	files, _ := listFiles(dir, "--recurse-submodules")
	if slices.ContainsFunc(files, func(name string) bool {
		_, err := os.Lstat(filepath.Join(dir, name))
		return err == nil && name != "." && !placeholder.MatchString(filepath.Base(name))
	}) {
		ignored, err := listFiles(dir, "--others", "--ignored", "--exclude-standard", "--directory")
		c = checkout{err == nil, ignored}
	}
	p.checkouts[dir] = c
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
