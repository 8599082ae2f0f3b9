package podman

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/internal/host/hostmem"
	sup "github.com/supnode/supnode/supervisor"
)

// ID identifies the container of an incarnation. It ends the names of the container and its secrets.
type ID string

// IDOf returns the ID of an incarnation's container on a node.
func IDOf(nodeID string, k sup.Key, inc sup.Incarnation) ID {
	sum := sha256.Sum256(fmt.Append(nil, nodeID, " ", k, " ", inc.Token()))
	return ID(fmt.Sprintf("%x", sum[:8]))
}

// Container describes a container to run.
type Container struct {
	ID      ID
	Key     sup.Key
	Node    sup.NodeName
	Image   Image
	Program sup.ExecArgs
	Env     []string // the container's variables, which replace Program.Env
	EnvFile string   // where they are written; needed until the container runs
	Permit  string   // a file that exists only until the container runs
	Volumes []string // operands of --volume, which replace Program.Volumes
	Hooks   string   // a directory of OCI hooks, for a private container
	Hosts   string   // its hosts file
	// ResolvesHostname maps Program.Hostname to the loopback address, for a container on the host's network.
	ResolvesHostname bool
}

var (
	notInName    = regexp.MustCompile(`[^A-Za-z0-9_.-]`)
	variableName = regexp.MustCompile(`^[^\s#,"*][^\s,"*]*$`)
)

// maxEnvLine is below the longest line that Podman reads from an environment file.
const maxEnvLine = 32 << 10

// Name returns Podman's name of a container.
func (e *Engine) Name(k sup.Key, id ID) string {
	return fmt.Sprintf("%s%.64s-%s", e.prefix, notInName.ReplaceAllString(k.String(), "-"), id)
}

// CheckVariables returns an error if Podman cannot pass one of the variables to a container.
func CheckVariables(env []string) error {
	for _, entry := range env {
		if name, _, _ := strings.Cut(entry, "="); !variableName.MatchString(name) {
			return fmt.Errorf(`%.100q cannot be a variable in a container; remove white space and the characters #,"* from its name`, name)
		}
	}
	return nil
}

// RunArgs stores a container's variables and returns the command line that starts it. Its first word is
// podman, or the absolute path of a program that executes podman.
//
// Unless the container has a terminal, podman exits once it runs. In any case, it sends MAINPID to NOTIFY_SOCKET to pass its
// role to conmon, which removes the container when it exits and then exits with its status.
func (e *Engine) RunArgs(ctx context.Context, c Container) ([]string, error) {
	p := c.Program
	args := []string{
		"podman", local, "run", "--rm", "--pull=never", "--name=" + e.Name(c.Key, c.ID),
		"--label=supnode.node=" + string(c.Node), "--label=supnode.child=" + c.Key.String(),
		"--cgroups=disabled",    // stay in the command's cgroup
		"--cap-drop=MKNOD",      // no cgroup restricts devices
		"--image-volume=ignore", // they would hide parts of mounts
		// The missing source makes podman restart and podman start fail. They would run a second copy,
		// outside the guardian.
		"--volume=" + c.Permit + ":/run/.supnode-permit:ro",
		"--no-healthcheck", // systemd would run it, outside the command
		"--systemd=false", "--http-proxy=false", "--security-opt=label=disable", "--env-file=" + c.EnvFile,
	}
	add := func(when bool, format string, values ...any) {
		if when {
			args = append(args, fmt.Sprintf(format, values...))
		}
	}
	add(p.Init == nil || *p.Init, "--init") // the first process of a PID namespace ignores signals that it does not handle
	if p.TTY || p.Terminal != "" {          // conmon cannot pass a terminal's output through, so podman stays and copies it
		args = append(args, "--tty", "--log-driver=none", "--sig-proxy=false")
	} else {
		args = append(args, "--detach", "--log-driver=passthrough")
	}
	add(p.Hostname != "", "--hostname=%s", p.Hostname)
	add(c.ResolvesHostname, "--add-host=%s:127.0.0.1", p.Hostname)
	add(p.ReadOnly, "--read-only")
	var launcher []string
	if p.NoNewPrivileges {
		launcher = noNewPrivsLauncher()
	}
	add(p.NoNewPrivileges && launcher == nil, "--security-opt=no-new-privileges")
	add(p.ShmSize > 0, "--shm-size=%db", int64(p.ShmSize))
	for _, mount := range p.Tmpfs {
		add(true, "--tmpfs=%s", mount)
	}
	for _, path := range c.Image.Config.Uncovered(sup.ExecArgs{Volumes: c.Volumes, Tmpfs: p.Tmpfs}) {
		add(path != "/" && !strings.Contains(path, ":"), "--volume=%s", path) // anonymous; a colon would name a path of the host
	}
	_, score := hostmem.OOMScores()
	add(true, "--oom-score-adj=%d", score) // conmon changes the inherited one
	notifies := p.Watchdog > 0 || p.Ready != nil && p.Ready.Notify
	add(notifies, "--sdnotify=container")
	add(!notifies, "--sdnotify=conmon")
	private := p.Network.IsPrivate()
	bridge := private || p.ContainerPort != 0
	add(!bridge, "--network=host")
	add(bridge, "--network=bridge")
	add(bridge, "--sysctl=net.ipv4.ip_unprivileged_port_start=0") // as Docker does, for images without root
	if private {
		args = append(args, "--hooks-dir="+c.Hooks, "--no-hosts", "--volume="+c.Hosts+":/etc/hosts:ro", "--dns=127.0.0.11")
	}
	for _, server := range p.DNS {
		add(!private, "--dns=%s", server) // otherwise the node forwards the queries
	}
	add(p.Network == sup.NetworkInternal, "--cap-drop=NET_RAW") // packet sockets bypass the firewall
	add(p.User != "", "--user=%s", strings.TrimSuffix(p.User+":"+p.Group, ":"))
	add(p.Dir != "", "--workdir=%s", p.Dir)
	add(p.Umask != "", "--umask=%s", p.Umask)
	add(p.StdinOpen || p.Terminal != "", "--interactive")
	add(p.Terminal != "", "--detach-keys=") // otherwise Ctrl-P would not reach the program
	if l := p.Limits; l != nil && l.OpenFiles > 0 {
		// The flag replaces all configured limits, and the built-in one for processes may be too high to set.
		var own unix.Rlimit
		add(unix.Getrlimit(unix.RLIMIT_NPROC, &own) == nil, "--ulimit=nproc=%d:%d", int64(own.Cur), int64(own.Max))
		add(true, "--ulimit=nofile=%d:%[1]d", l.OpenFiles)
	}
	entrypoint, _ := json.Marshal([]string{p.Command}) // a list, or Podman would try to parse the command as one
	add(p.Command != "", "--entrypoint=%s", entrypoint)
	for _, volume := range c.Volumes {
		add(true, "--volume=%s", volume)
	}
	// Values stay out of the command line, which everyone can read, and out of podman's environment,
	// where they could run code as root. The file has no syntax for line breaks.
	var file strings.Builder
	for i, entry := range c.Env {
		if len(entry) < maxEnvLine && !strings.ContainsAny(entry, "\r\n") {
			file.WriteString(entry + "\n")
			continue
		}
		name, value, _ := strings.Cut(entry, "=")
		secret := fmt.Sprintf("%s%d-%s", e.prefix, i, c.ID)
		ctx, cancel := context.WithTimeout(ctx, localTimeout)
		_, err := command{args: []string{"secret", "create", secret, "-"}, stdin: value}.run(ctx)
		if cancel(); err != nil {
			return nil, fmt.Errorf("cannot store the variable %s: %w", name, err)
		}
		add(true, "--secret=%s,type=env,target=%s", secret, name)
	}
	err := errors.Join(os.WriteFile(c.EnvFile, []byte(file.String()), 0o600), os.WriteFile(c.Permit, nil, 0o600))
	return slices.Concat(launcher, args, []string{c.Image.ID}, p.Args), err
}
