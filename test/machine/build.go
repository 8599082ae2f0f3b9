package machine

import "os/exec"

// Build returns a command that builds a main package to the absolute path out. Unlike go build, go
// run caches the linked executable, so all test packages share one link.
func Build(pkg, out string, flags ...string) *exec.Cmd {
	return exec.Command("go", append(append([]string{"run", "-exec", "cp"}, flags...), pkg, out)...)
}
