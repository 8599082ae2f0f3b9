package cluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/supnode/supnode/test/machine"
)

// A Release is a released version of supnode. Its methods need git and the project's history, and
// must be called from inside the module.
type Release struct {
	Commit string
	Format int // the latest format that it reads
}

// Releases lists the versions that a cluster must be able to upgrade from, oldest first.
var Releases = []Release{
	{"25dfaaa", 1}, {"bfb5032", 2}, {"82fc3d2", 3}, {"f01589df", 4}, {"8828d402", 5}, {"b492c68d", 6}, {"bef91411", 7},
}

// ErrNoHistory is returned when a release's commit is not in the repository.
var ErrNoHistory = errors.New("building a released version needs the project's git history")

// Extract writes the named files of the release, or all of them, to dir.
func (r Release) Extract(dir string, files ...string) error {
	if exec.Command("git", "cat-file", "-e", r.Commit).Run() != nil {
		return ErrNoHistory
	}
	const script = `dir=$1; shift; git -C "$(git rev-parse --show-toplevel)" archive "$@" | tar -x -C "$dir"`
	if out, err := exec.Command("sh", append([]string{"-ec", script, "extract", dir, r.Commit}, files...)...).CombinedOutput(); err != nil {
		return fmt.Errorf("extract release %s: %w\n%s", r.Commit, err, out)
	}
	return nil
}

// Build builds the release's supnode binary in dir and returns its path.
func (r Release) Build(dir string) (path string, err error) {
	source, err := os.MkdirTemp(dir, "source")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(source)
	if err := r.Extract(source); err != nil {
		return "", err
	}
	// With -trimpath the build cache does not depend on the temporary directory.
	return build(source, dir, "supnode-"+r.Commit, "-trimpath")
}

// BuildReleased builds the latest release in dir.
func BuildReleased(dir string) (path string, err error) { return Releases[len(Releases)-1].Build(dir) }

// Build builds the current supnode binary in dir and returns its path, with symbolic links
// resolved. It must be called from inside the module.
func Build(dir string, race bool) (path string, err error) {
	return build("", dir, "supnode", fmt.Sprintf("-race=%t", race))
}

func build(source, dir, name, flag string) (path string, err error) {
	if dir, err = filepath.EvalSymlinks(dir); err != nil {
		return "", err
	}
	if path, err = filepath.Abs(filepath.Join(dir, name)); err != nil {
		return "", err
	}
	cmd := machine.Build("github.com/supnode/supnode/cmd/supnode", path, flag)
	cmd.Dir = source
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w\n%s", name, err, out)
	}
	return path, nil
}
