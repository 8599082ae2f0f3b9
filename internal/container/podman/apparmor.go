package podman

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
)

// AppArmor 4 gives crun and podman profiles that only name them. When crun is asked for no_new_privs under any
// profile, it stacks the container's profile on it. Podman's profile does not accept that stack as a peer, so the
// container's processes cannot signal each other. On such a host, setpriv sets the flag before Podman starts, and
// the container inherits it. The kernel lets a process with the flag leave a profile that confines nothing, so the
// container gets Podman's profile alone.

// runtimeProfile matches the profiles under which crun may run, in the kernel's list, and captures their modes.
var runtimeProfile = regexp.MustCompile(`(?m)^(?:crun|podman) \((\w+)\)$`)

// noNewPrivsLauncher returns the words that precede podman to set no_new_privs, or nil if crun should set it.
func noNewPrivsLauncher() []string {
	profiles, _ := os.ReadFile("/sys/kernel/security/apparmor/profiles") // it is missing without AppArmor
	own, _ := os.ReadFile("/proc/self/attr/current")
	if strings.TrimSpace(string(own)) != "unconfined" || !stacksNeedlessly(string(profiles)) {
		return nil
	}
	return setprivArgs()
}

// stacksNeedlessly reports whether crun has a profile that confines nothing. It cannot leave any other.
func stacksNeedlessly(profiles string) bool {
	matches := runtimeProfile.FindAllStringSubmatch(profiles, -1)
	for _, match := range matches {
		if match[1] != "unconfined" {
			return false
		}
	}
	return len(matches) > 0
}

// launcherOf returns the words that give a program the no_new_privs flag of a process, if it has the flag.
func launcherOf(pid int) []string {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if !strings.Contains(string(status), "\nNoNewPrivs:\t1\n") {
		return nil
	}
	return setprivArgs() // without setpriv, the flag comes from the node, whose programs all inherit it
}

func setprivArgs() []string {
	path, err := exec.LookPath("setpriv")
	if err != nil {
		return nil
	}
	return []string{path, "--no-new-privs"}
}
