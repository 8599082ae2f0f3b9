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
	"sync"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/internal/host/diskspace"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/platform/volumes"
)

// restic retries an unreachable repository for a quarter of an hour, so every call has a limit.
const (
	// openTimeout bounds a call that transfers no data.
	openTimeout = 30 * time.Second
	// idleTimeout bounds the time in which restic neither reads nor writes.
	idleTimeout = 10 * time.Minute
	// A download that receives less than minDownload within silenceTimeout is given up.
	silenceTimeout, minDownload = 90 * time.Second, 64 << 10
	// stallChecks is how often the progress is checked within each of these limits.
	stallChecks = 10
	// pruneTimeout bounds a check, a repair or a prune, which report no progress.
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
	errors io.Writer // may be nil
	// downloads counts what restic reads as progress, because a slow link can delay its output for minutes.
	downloads bool
}

// progress reports the writes to or from restic.
type progress struct {
	io.Writer
	bytes atomic.Int64
	busy  atomic.Bool // a write has not returned yet
	err   error       // of the last write
}

func (p *progress) Write(b []byte) (n int, err error) {
	p.busy.Store(true)
	defer p.busy.Store(false)
	n, p.err = p.Writer.Write(b)
	p.bytes.Add(int64(n))
	return n, p.err
}

// awaitStall returns true once a call has made no progress for its limit, or false when ctx is done.
func (c call) awaitStall(ctx context.Context, pid int, input, output *progress) bool {
	var moved, received int64
	for since := time.Now(); poll.Sleep(ctx, c.idle/stallChecks); {
		nowMoved, nowReceived := input.bytes.Load()+output.bytes.Load(), int64(0)
		if c.downloads {
			nowReceived = bytesRead(pid)
		}
		if nowMoved > moved || nowReceived > received+minDownload || output.busy.Load() { // a receiver has its own limit
			since, moved, received = time.Now(), nowMoved, nowReceived
		} else if time.Since(since) >= c.idle {
			return true
		}
	}
	return false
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
	stderr := errorOutput{cancel: cancel}
	cmd := exec.CommandContext(ctx, "restic", c.args...)
	cmd.Dir, cmd.Env = "/", append(r.environ(), "RESTIC_CACHE_DIR="+filepath.Join(r.dir, "cache"), "TMPDIR="+tmp)
	output := &progress{Writer: c.output}
	cmd.Stdout, cmd.Stderr = output, io.MultiWriter(&stderr, cmp.Or(c.errors, io.Discard))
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
	input := &progress{Writer: stdin}
	var watchdog sync.WaitGroup
	defer func() { cancel(nil); watchdog.Wait() }()
	watchdog.Go(func() {
		if c.awaitStall(ctx, cmd.Process.Pid, input, output) {
			cancel(errTimeout)
		}
	})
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
	return input.bytes.Load(), inputErr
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

// unlock removes stale locks. It is the first command of a run, so its failure is rarely about a lock.
func (r restic) unlock(ctx context.Context) error {
	err := r.do(ctx, openTimeout, "unlock")
	if f, ok := errors.AsType[*volumes.Failure](err); ok {
		f.Cause = "cannot use the repository: " + f.Cause
	}
	return err
}

// query decodes the output of a command that only reads. It takes no lock, so a stale one cannot stop a restore.
func (r restic) query(ctx context.Context, limit time.Duration, into any, args ...string) error {
	var out answer
	if _, err := r.run(ctx, call{args: append(args, "--no-lock", "--json"), idle: limit, downloads: true, output: &out}); err != nil {
		return err
	}
	if err := json.Unmarshal(out.text, into); err != nil {
		return fmt.Errorf("cannot parse the output of restic %s: %w", args[0], err)
	}
	return nil
}

// list returns the IDs of the repository's keys or snapshots, without reading them.
func (r restic) list(ctx context.Context, kind string) ([]string, error) {
	var out answer
	_, err := r.run(ctx, call{args: []string{"list", kind, "--no-lock", "--no-cache", "--quiet"}, idle: openTimeout, output: &out})
	return strings.Fields(string(out.text)), err
}

// identify returns the ID of the repository.
func (r restic) identify(ctx context.Context) (string, error) {
	var config struct{ ID string }
	err := r.query(ctx, openTimeout, &config, "cat", "config", "--no-cache")
	return config.ID, err
}

// save stores one file as a snapshot. restic 0.18.0 fails on a name with a directory.
func (r restic) save(
	ctx context.Context, file string, tags []string, write func(io.Writer) error,
) (snapshot string, size int64, err error) {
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
	args := []string{"dump", "--no-lock", "--quiet", snapshot, "/" + file}
	_, err := r.run(ctx, call{args: args, idle: silenceTimeout, downloads: true, output: w})
	return err
}
