package machine

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// Build returns a command that builds a main package to the absolute path out. Unlike go build, go
// run caches the linked executable, so all test packages share one link.
func Build(pkg, out string, flags ...string) *exec.Cmd {
	return exec.Command("go", append(append([]string{"run", "-exec", "cp"}, flags...), pkg, out)...)
}

var (
	programs    sync.Map // name to func() (string, error)
	programDirs sync.Map // set of directories
)

// BuildOnce calls build with a temporary directory the first time that it sees name, and returns
// that result to all callers. Without it, parallel tests would each compile the same packages when
// the build cache is cold. TestMain must call Run, which removes the directories.
func BuildOnce(name string, build func(dir string) (path string, err error)) (path string, err error) {
	once, _ := programs.LoadOrStore(name, sync.OnceValues(func() (string, error) {
		dir, err := os.MkdirTemp("", "supnode-test-bin-")
		if err != nil {
			return "", err
		}
		programDirs.Store(dir, nil)
		return build(dir)
	}))
	return once.(func() (string, error))()
}

// Program builds a main package with BuildOnce and returns the executable's path. pkg is relative
// to the module's root.
func Program(t testing.TB, pkg string) string {
	t.Helper()
	path, err := BuildOnce(pkg, func(dir string) (string, error) {
		path := filepath.Join(dir, filepath.Base(pkg))
		if out, err := Build("github.com/supnode/supnode/"+pkg, path).CombinedOutput(); err != nil {
			return "", fmt.Errorf("%w\n%s", err, out)
		}
		return filepath.EvalSymlinks(path)
	})
	if err != nil {
		t.Fatalf("build %s: %v", pkg, err)
	}
	return path
}

func removePrograms() {
	for dir := range programDirs.Range {
		os.RemoveAll(dir.(string))
	}
}
