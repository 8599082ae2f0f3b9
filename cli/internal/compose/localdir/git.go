package localdir

import (
	"context"
	"errors"
	"fmt"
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
	Err     error    // why Git could not tell, unless there is no repository
}

// Git holds the answers of Git by directory.
type Git map[string]Checkout

// Checkout asks Git about a directory once. Without Git or a repository, nothing is tracked.
func (g Git) Checkout(dir string) Checkout {
	if c, known := g[dir]; known {
		return c
	}
	var c Checkout
	files, err := listFiles(dir, "--recurse-submodules")
	if err != nil && !strings.Contains(err.Error(), "not a git repository") && !errors.Is(err, os.ErrNotExist) {
		c.Err = err
	}
	if slices.ContainsFunc(files, func(name string) bool {
		_, err := os.Lstat(filepath.Join(dir, name))
		return err == nil && name != "." && !IsPlaceholder(name)
	}) {
		c.Ignored, c.Err = listIgnored(dir, files)
		c.Tracked = c.Err == nil
	}
	g[dir] = c
	return c
}

// listIgnored asks the repository of dir, and each submodule that holds one of the tracked files.
func listIgnored(dir string, tracked []string) (ignored []string, err error) {
	roots, seen := []string{"."}, map[string]bool{".": true}
	for _, name := range tracked {
		for parent := filepath.Dir(name); !seen[parent]; parent = filepath.Dir(parent) {
			seen[parent] = true
			if _, err := os.Lstat(filepath.Join(dir, parent, ".git")); err == nil {
				roots = append(roots, parent)
			}
		}
	}
	for _, root := range roots {
		names, err := listFiles(filepath.Join(dir, root), "--others", "--ignored", "--exclude-standard", "--directory")
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			ignored = append(ignored, filepath.Join(root, name))
		}
	}
	return ignored, nil
}

// repositoryVariable matches the variables with which a hook would make Git look at another directory.
var repositoryVariable = regexp.MustCompile(`^GIT_(DIR|WORK_TREE|INDEX_FILE)=`)

func listFiles(dir string, flags ...string) (names []string, err error) {
	out, err := runGit(dir, append([]string{"ls-files", "-z"}, flags...)...)
	for name := range strings.FieldsFuncSeq(out, func(r rune) bool { return r == 0 }) {
		names = append(names, filepath.Clean(name))
	}
	return names, err
}

// runGit returns the output of git in a directory.
func runGit(dir string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), gitTimeout)
	defer cancel()
	// A repository's configuration could name any program as its monitor.
	cmd := exec.CommandContext(ctx, "git", append([]string{"-c", "core.fsmonitor=false"}, args...)...)
	cmd.Dir, cmd.Env = dir, slices.DeleteFunc(os.Environ(), repositoryVariable.MatchString)
	cmd.Env = append(cmd.Env, "LC_ALL=C") // only its message tells that there is no repository
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		line, _, _ := strings.Cut(string(exit.Stderr), "\n")
		return "", fmt.Errorf("%w: %.300s", err, line)
	} else if err != nil {
		return "", err
	}
	return string(out), nil
}
