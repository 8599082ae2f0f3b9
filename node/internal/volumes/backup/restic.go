package backup

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/diskspace"
	"github.com/supnode/supnode/node/internal/volumes"
)

// restic retries an unreachable repository for a quarter of an hour, so every call has a limit.
const (
	// openTimeout bounds a call that transfers no data.
	openTimeout = 30 * time.Second
	// idleTimeout bounds the time in which restic neither reads nor writes.
	idleTimeout = 10 * time.Minute
	// pruneTimeout bounds a prune, which reports no progress.
	pruneTimeout = 6 * time.Hour
	// exitTimeout lets an interrupted restic remove its lock.
	exitTimeout = 3 * time.Second
	// maxAnswer bounds the output that is parsed. A snapshot takes about 700 bytes in a list.
	maxAnswer = 256 << 20
)

var (
	errNotSaved = errors.New("restic cannot write to the repository")
	// saveFailed matches a write that restic has given up. restic 0.18 can then deadlock instead of exiting.
	saveFailed = regexp.MustCompile(`Save\(<data/\w+>\) failed`)
)

// restic runs the program of that name on a repository.
type restic struct {
	repository
	dir string // for its cache and temporary files
}

// call describes one run of restic.
type call struct {
	args   []string
	idle   time.Duration
	input  func(io.Writer) error // may be nil
	output io.Writer
}

// progress postpones a timer at each write.
type progress struct {
	io.Writer
	timer *time.Timer
	idle  time.Duration
	bytes int64
	err   error // of the last write
}

func (p *progress) Write(b []byte) (n int, err error) {
	n, p.err = p.Writer.Write(b)
	p.timer.Reset(p.idle)
	p.bytes += int64(n)
	return n, p.err
}

// errorOutput keeps the end of restic's errors, and interrupts it after saveFailed.
type errorOutput struct {
	volumes.Tail
	cancel context.CancelCauseFunc
}

func (e *errorOutput) Write(p []byte) (int, error) {
	if saveFailed.Match(p) {
		e.cancel(errNotSaved)
	}
	return e.Tail.Write(p)
}

// run returns the size of the input. If the input fails, restic is interrupted before it sees the end, because
// it would save what it has read.
func (r restic) run(ctx context.Context, c call) (int64, error) {
	tmp := filepath.Join(r.dir, "tmp")
	if err := errors.Join(os.MkdirAll(tmp, 0o700), diskspace.CheckStart(r.dir, 0)); err != nil {
		return 0, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	errTimeout := fmt.Errorf("restic %s made no progress for %s; is the repository reachable?", c.args[0], c.idle)
	timer := time.AfterFunc(c.idle, func() { cancel(errTimeout) })
	defer timer.Stop()
	stderr := errorOutput{cancel: cancel}
	cmd := exec.CommandContext(ctx, "restic", c.args...)
	cmd.Dir, cmd.Env = "/", append(r.environ(), "RESTIC_CACHE_DIR="+filepath.Join(r.dir, "cache"), "TMPDIR="+tmp)
	output := &progress{Writer: c.output, timer: timer, idle: c.idle}
	cmd.Stdout, cmd.Stderr = output, &stderr
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(os.Interrupt) }, exitTimeout
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return 0, err
	}
	runtime.LockOSThread() // see start
	defer runtime.UnlockOSThread()
	if err := start(cmd); errors.Is(err, exec.ErrNotFound) {
		return 0, errors.New("restic is not installed, or not in the node's PATH; install it on every server")
	} else if err != nil {
		return 0, fmt.Errorf("cannot start restic: %w", err)
	}
	input := &progress{Writer: stdin, timer: timer, idle: c.idle}
	var inputErr error
	if c.input != nil {
		inputErr = c.input(input)
	}
	if inputErr == nil {
		stdin.Close()
	} else if input.err == nil { // otherwise restic is exiting, and will say why
		cancel(inputErr)
	}
	err = cmd.Wait()
	switch cause := context.Cause(ctx); {
	case cause == errTimeout, cause == errNotSaved:
		return 0, &volumes.Failure{Cause: cause.Error(), Output: stderr.Line(r.secrets()...)}
	case cause != nil || output.err != nil:
		return 0, cmp.Or(cause, output.err)
	case err != nil:
		return 0, &volumes.Failure{Cause: fmt.Sprintf("restic %s failed (%s)", c.args[0], err), Output: stderr.Line(r.secrets()...)}
	}
	return input.bytes, inputErr
}

// printed reports whether restic has failed with a text. Before 0.17, its exit status tells no errors apart.
func printed(err error, text string) bool {
	return err != nil && strings.Contains(volumes.FailureOf(err).Output, text)
}

// answer collects output up to maxAnswer.
type answer struct{ text []byte }

func (a *answer) Write(p []byte) (int, error) {
	if len(a.text)+len(p) > maxAnswer {
		return 0, errors.New("the output of restic is too long")
	}
	a.text = append(a.text, p...)
	return len(p), nil
}

// do runs a command whose output is not needed.
func (r restic) do(ctx context.Context, limit time.Duration, args ...string) error {
	_, err := r.run(ctx, call{args: args, idle: limit, output: io.Discard})
	return err
}

// query decodes the output of a command that only reads. It takes no lock, so a stale one cannot stop a restore.
func (r restic) query(ctx context.Context, limit time.Duration, into any, args ...string) error {
	var out answer
	if _, err := r.run(ctx, call{args: append(args, "--no-lock", "--json"), idle: limit, output: &out}); err != nil {
		return err
	}
	if err := json.Unmarshal(out.text, into); err != nil {
		return fmt.Errorf("cannot parse the output of restic %s: %w", args[0], err)
	}
	return nil
}

// identify returns the ID of the repository.
func (r restic) identify(ctx context.Context) (string, error) {
	var config struct{ ID string }
	err := r.query(ctx, openTimeout, &config, "cat", "config", "--no-cache")
	return config.ID, err
}

// save stores one file as a snapshot. restic 0.18.0 fails on a name with a directory.
func (r restic) save(ctx context.Context, file string, tags []string, write func(io.Writer) error) (snapshot string, size int64, err error) {
	var out answer
	size, err = r.run(ctx, call{idle: idleTimeout, input: write, output: &out, args: []string{
		"backup", "--stdin", "--stdin-filename", file, "--host", "supnode", "--tag", strings.Join(tags, ","), "--json", "--quiet",
	}})
	if err != nil {
		return "", 0, err
	}
	for line := range bytes.Lines(out.text) {
		var summary struct {
			Snapshot string `json:"snapshot_id"`
			Bytes    int64  `json:"total_bytes_processed"`
		}
		if json.Unmarshal(line, &summary) == nil && summary.Snapshot != "" && summary.Bytes == size {
			return summary.Snapshot, size, nil
		}
	}
	return "", 0, fmt.Errorf("restic backup has not confirmed a snapshot of %d bytes", size)
}

// dump writes the file of a snapshot.
func (r restic) dump(ctx context.Context, snapshot, file string, w io.Writer) error {
	_, err := r.run(ctx, call{args: []string{"dump", "--no-lock", "--quiet", snapshot, "/" + file}, idle: idleTimeout, output: w})
	return err
}
