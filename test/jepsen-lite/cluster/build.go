package cluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"

	"github.com/supnode/supnode/test/machine"
)

// A Release is a released version of supnode. Its methods need git and the project's history, and
// must be called from inside the module.
type Release struct {
	Commit string
	Format int // the latest format that it reads
}

// LastRelease is release 0.13, the only earlier version that the tests build. The data of the releases
// before it is in fixtures.
var LastRelease = Release{Commit: "24a5fdc1", Format: 12}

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

// Build writes the release's supnode binary to dir and returns its path. It compiles the binary only
// if the user's cache directory does not have it.
func (r Release) Build(dir string) (path string, err error) {
	cache, err := r.lockCache()
	if err != nil {
		return r.compile(dir) // the user has no writable cache, or the history lacks the commit
	}
	defer cache.Close()
	cached := filepath.Join(cache.Name(), "supnode")
	if _, err := os.Stat(cached); err != nil {
		if path, err = r.compile(dir); err == nil {
			_ = copyProgram(path, cached) // if this fails, the next test compiles again
		}
		return path, err
	}
	if path, err = programPath(dir, "supnode-"+r.Commit); err != nil {
		return "", err
	}
	return path, copyProgram(cached, path)
}

// lockCache opens and locks the cache directory of the release for this toolchain, so that test
// packages that run at the same time compile it only once. Closing the directory unlocks it.
func (r Release) lockCache() (*os.File, error) {
	commit, err := exec.Command("git", "rev-parse", "--verify", r.Commit+"^{commit}").Output() // it may name a branch
	if err != nil {
		return nil, err
	}
	base, err := os.UserCacheDir()
	if err != nil {
		return nil, err
	}
	path := filepath.Join(base, "supnode-releases", strings.TrimSpace(string(commit)), runtime.Version()+"-"+runtime.GOARCH)
	if err := os.MkdirAll(path, 0o755); err != nil {
		return nil, err
	}
	dir, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX); err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	return dir, nil
}

// copyProgram copies a file completely or not at all. Another process writes it, because a child that
// this one forks meanwhile would hold it open, and running it would then fail with ETXTBSY.
func copyProgram(from, to string) error {
	const script = `cp "$1" "$2.part" && mv "$2.part" "$2"`
	if out, err := exec.Command("sh", "-c", script, "copy", from, to).CombinedOutput(); err != nil {
		return fmt.Errorf("copy %s: %w\n%s", from, err, out)
	}
	return nil
}

func (r Release) compile(dir string) (path string, err error) {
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

// Build builds the current supnode binary in dir and returns its path, with symbolic links
// resolved. It must be called from inside the module.
func Build(dir string, race bool) (path string, err error) {
	return build("", dir, "supnode", fmt.Sprintf("-race=%t", race))
}

// programPath returns the absolute path of a program in dir, with symbolic links resolved.
func programPath(dir, name string) (string, error) {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return "", err
	}
	return filepath.Abs(filepath.Join(dir, name))
}

func build(source, dir, name, flag string) (path string, err error) {
	if path, err = programPath(dir, name); err != nil {
		return "", err
	}
	cmd := machine.Build("github.com/supnode/supnode/cmd/supnode", path, flag)
	cmd.Dir = source
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w\n%s", name, err, out)
	}
	return path, nil
}
