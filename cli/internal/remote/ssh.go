package remote

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/supnode/supnode/cli/eventline"
)

//go:embed host.sh files
var embedded embed.FS

const (
	actionTimeout = 30 * time.Minute // allows for a slow upload and the package manager's lock
	maxOutput     = 4 << 10

	// bootstrap unpacks its input and runs host.sh as root. It means the same to every login shell.
	bootstrap = `sh -c 's=; test $(id -u) = 0 || s="sudo -n"; $s true && exec $s sh -ec "$1"; ` +
		`echo "log in as root, or as a user whose sudo needs no password" >&2; exit 1' sh ` +
		`'d=$(mktemp -d); trap "rm -rf $d" EXIT; cd $d; tar -xzmf -; sh host.sh %s %x %t %s'`
)

// run performs an action of host.sh and returns its reports by kind. files maps names on the host to
// local paths. The action's words are not quoted, so they must come from provision.ParseHost.
func (t *Target) run(ctx context.Context, action string, files map[string]string) (map[string][]string, error) {
	ctx, cancel := context.WithTimeout(ctx, actionTimeout)
	defer cancel()
	key, _ := os.ReadFile(filepath.Join(t.dir, string(t.Name)+"-key.pem")) // a new node has none yet
	cmd := exec.CommandContext(ctx, "ssh", "-T", "-o", "ConnectTimeout=30", "-o", "ServerAliveInterval=15", "-o", "RemoteCommand=none",
		"--", t.login, fmt.Sprintf(bootstrap, t.Name, sha256.Sum256(key), t.containers, action))
	var stdout, stderr tail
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
	if _, exited := errors.AsType[*exec.ExitError](err); exited && len(stderr) > 0 {
		err = errors.New(strings.Join(stderr.lines(), "\n  "))
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", t, cmp.Or(ctx.Err(), err))
	}
	reports := map[string][]string{}
	for _, line := range stdout.lines() {
		kind, text, _ := strings.Cut(line, " ")
		reports[kind] = append(reports[kind], text)
	}
	return reports, nil
}

func writeArchive(w io.Writer, files map[string]string) error {
	compressed, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is valid
	archive := tar.NewWriter(compressed)
	for name, path := range files {
		data, err := os.ReadFile(path)
		if err == nil {
			err = archive.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(data))})
		}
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
type tail []byte

func (t *tail) Write(p []byte) (int, error) {
	*t = append(*t, p...)
	*t = (*t)[max(0, len(*t)-maxOutput):]
	return len(p), nil
}

func (t *tail) lines() (lines []string) {
	for line := range strings.Lines(string(*t)) {
		lines = append(lines, eventline.Printable(strings.TrimSpace(line)))
	}
	return lines
}
