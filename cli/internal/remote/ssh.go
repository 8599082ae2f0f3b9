package remote

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"context"
	"embed"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/internal/container/privatenet"
)

//go:embed host.sh files
var embedded embed.FS

const (
	actionTimeout  = 30 * time.Minute // allows for a slow upload and the package manager's lock
	maxErrorOutput = 4 << 10
	maxOutput      = 8 << 20 // it includes the config file

	// maxIdle ends a shared connection that a killed command has left open.
	maxIdle = "5m"

	// bootstrap unpacks its input and runs host.sh as root. It means the same to every login shell.
	bootstrap = `sh -c 's=; test $(id -u) = 0 || s="sudo -n"; $s true && exec $s sh -ec "$1"; ` +
		`echo "log in as root, or as a user whose sudo needs no password" >&2; exit 1' sh ` +
		`'d=$(mktemp -d); trap "rm -rf $d" EXIT; cd $d; tar -xzmf -; sh host.sh %s %s'`
)

// ShareConnections makes all actions on a host use one connection, until closeAll is called. A firewall may refuse
// more, as "ufw limit ssh" does with the sixth in 30 s.
func (o *Options) ShareConnections() (closeAll func()) {
	dir, err := os.MkdirTemp("/tmp", "supnode-ssh") // on macOS, TMPDIR is too long for the path of a socket
	if err != nil {
		return func() {} // each action then has its own connection
	}
	o.sockets = dir
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), dialTimeout)
		defer cancel()
		sockets, _ := filepath.Glob(dir + "/*") // the pattern is valid
		for _, socket := range sockets {
			_ = exec.CommandContext(ctx, "ssh", "-O", "exit", "-S", socket, "unused").Run() // otherwise it ends after maxIdle
		}
		_ = os.RemoveAll(dir)
	}
}

// run performs an action of host.sh and returns its reports, even after a failure.
// The action's words are not quoted, so they must come from provision.ParseHost.
func (t *Target) run(ctx context.Context, action string, files map[string][]byte) (reports, error) {
	ctx, cancel := context.WithTimeout(ctx, actionTimeout)
	defer cancel()
	args := []string{"-T", "-o", "ConnectTimeout=30", "-o", "ServerAliveInterval=15", "-o", "RemoteCommand=none"}
	if dir := t.options.sockets; dir != "" {
		args = append(args, "-o", "ControlMaster=auto", "-o", "ControlPath="+dir+"/%C", "-o", "ControlPersist="+maxIdle)
	}
	cmd := exec.CommandContext(ctx, "ssh", append(args, "--", t.login(), fmt.Sprintf(bootstrap, t.Name, action))...)
	stdout, stderr := tail{limit: maxOutput}, tail{limit: maxErrorOutput}
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &stdout, &stderr, 10*time.Second
	stdin, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err == nil {
		err = errors.Join(writeArchive(stdin, files), stdin.Close())
		if exit := cmd.Wait(); err == nil || errors.Is(err, syscall.EPIPE) {
			err = exit
		}
	}
	if exit, exited := errors.AsType[*exec.ExitError](err); exited && len(stderr.text) > 0 {
		err = &sshError{exit.ExitCode(), strings.Join(stderr.lines(), "\n  ")}
	}
	if err != nil {
		err = fmt.Errorf("%s: %w", t, cmp.Or(ctx.Err(), err))
	}
	return parseReports(stdout.lines()), err
}

// sshError is a failure of ssh or of the command that it ran.
type sshError struct {
	status int
	stderr string
}

func (e *sshError) Error() string { return e.stderr }

// isUnreachable reports whether ssh would fail for every user. It has one exit status for all of its own errors.
func isUnreachable(err error) bool {
	e, ok := errors.AsType[*sshError](err)
	if !ok || e.status != 255 {
		return false
	}
	return !strings.Contains(e.stderr, "Permission denied") && !strings.Contains(e.stderr, "Too many authentication failures")
}

func writeArchive(w io.Writer, files map[string][]byte) error {
	compressed, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is valid
	archive := tar.NewWriter(compressed)
	rules := privatenet.NetworkRules()
	all := map[string][]byte{"rules/nft": []byte(rules.Nft), "rules/ipv4": []byte(rules.IPv4), "rules/ipv6": []byte(rules.IPv6)}
	maps.Copy(all, files)
	for name, data := range all {
		err := archive.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(data))})
		if err == nil {
			_, err = archive.Write(data)
		}
		if err != nil {
			return err
		}
	}
	return errors.Join(archive.AddFS(embedded), archive.Close(), compressed.Close())
}

// tail keeps the end of a host's output.
type tail struct {
	text  []byte
	limit int
}

func (t *tail) Write(p []byte) (int, error) {
	t.text = append(t.text, p...)
	t.text = t.text[max(0, len(t.text)-t.limit):]
	return len(p), nil
}

func (t tail) lines() (lines []string) {
	for line := range strings.Lines(string(t.text)) {
		lines = append(lines, eventline.Printable(strings.TrimSpace(line)))
	}
	return lines
}
