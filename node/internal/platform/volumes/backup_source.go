package volumes

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http/httputil"
	"os"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/host/diskspace"
	"github.com/supnode/supnode/internal/secret"
	"github.com/supnode/supnode/internal/stream/console"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// methodBackup asks a node for the archives of volumes that may be in use: Source → the ticket of a tunnel.
// Each archive travels as in an export, followed by a line with an archiveResult.
const methodBackup = "volume.backup"

// maxOutput is how much of a failed program's last output is kept.
const maxOutput = 500

// Commands gives access to the commands of this node; see guardian.Runner.
type Commands interface {
	Pause(ctx context.Context, volumes []sup.Key, limit time.Duration, work func(context.Context) error) error
	Exec(context.Context, sup.Key, sup.Incarnation, console.ExecRequest, console.Streams) (status int, err error)
}

// Source says how a node makes the archives of a backup.
type Source struct {
	Volumes []fsm.Volume `cbor:"1,keyasint"` // all on one node
	// Policy has its defaults filled in. Without a method, the volumes are not in use.
	Policy sup.BackupPolicy `cbor:"2,keyasint"`
	// Child and Inc identify the incarnation in which the policy's command or PostgreSQL runs.
	Child sup.Key         `cbor:"3,keyasint"`
	Inc   sup.Incarnation `cbor:"4,keyasint"`
}

// Failure is an error with the last output of the program that caused it, which viewers must not see.
type Failure struct {
	Cause, Output string
	LongPause     bool // the children were paused until max_pause
}

type archiveResult struct {
	Failure       // it is empty after a success
	Mismatch bool // the archive lacks the volume's layout
}

func (f *Failure) Error() string { return strings.TrimSuffix(f.Cause+": "+f.Output, ": ") }

// FailureOf converts any error to a Failure.
func FailureOf(err error) Failure {
	if f, ok := errors.AsType[*Failure](err); ok {
		return Failure{Cause: fsm.KeptText(f.Cause), Output: fsm.KeptText(f.Output), LongPause: f.LongPause}
	} else if p, ok := errors.AsType[*sup.Problem](err); ok {
		return Failure{Cause: fsm.KeptText(p.Detail)}
	}
	return Failure{Cause: fsm.KeptText(err.Error())}
}

// stackFrame matches a part of the stack trace that restic 0.14 prints after its reason.
var stackFrame = regexp.MustCompile(`(?m)^\S+\n\t\S+:\d+$`)

// repeatedRetries matches successive lines about restic's retries. Its group is the last one.
var repeatedRetries = regexp.MustCompile(`(?m)(^.* returned error, retrying after .*\n)+`)

// Tail keeps the end of a program's output.
type Tail struct {
	text []byte
	mask secret.Mask
}

// tailSize is more than is shown, because Line removes stack traces and secrets.
const tailSize = 32 * maxOutput

func (t *Tail) Write(p []byte) (int, error) {
	t.text = append(t.text, p...)
	t.text = t.text[max(0, len(t.text)-tailSize):]
	return len(p), nil
}

// Line returns the output as one line, without the given secrets.
func (t *Tail) Line(secrets ...string) string {
	hide := t.mask.Apply
	if len(t.text) == tailSize {
		hide = t.mask.ApplyCut
	}
	text := stackFrame.ReplaceAllString(hide(string(t.text)), "")
	text = repeatedRetries.ReplaceAllString(text, "$1")
	for _, secret := range secrets {
		text = strings.ReplaceAll(text, secret, "***")
	}
	text = strings.Join(strings.Fields(text), " ")
	if len(text) > maxOutput {
		const mark = "…"
		text = mark + text[len(text)-maxOutput+len(mark):]
	}
	return strings.ToValidUTF8(text, "")
}

// ServeBackups registers the method that ReadArchives calls. commands returns nil if the node runs none.
// nodeDir is on the disk of the node's own data, where containers usually have their temporary files too.
func (s *Service) ServeBackups(commands func() Commands, nodeDir string) {
	service.Handle(s.host, methodBackup, service.ServersOnly, func(_ context.Context, from sup.NodeName, q Source) (string, error) {
		local, dirs := commands(), make([]string, len(q.Volumes))
		if local == nil || len(dirs) == 0 {
			return "", s.localProblem(errDisabled)
		}
		for i, v := range q.Volumes {
			var err error
			if dirs[i], err = s.store.locate(v); err != nil {
				return "", s.localProblem(err)
			}
		}
		return s.issueTicket(from, func(conn net.Conn) { s.sendArchives(conn, q, dirs, nodeDir, local) })
	})
}

func (s *Service) sendArchives(conn net.Conn, q Source, dirs []string, nodeDir string, commands Commands) {
	ctx, cancel := context.WithCancel(context.Background())
	defer func() { conn.Close(); <-ctx.Done() }()
	go func() { // the caller sends nothing, so a read ends only with the tunnel
		defer cancel()
		_, _ = conn.Read(make([]byte, 1))
	}()
	// The pipes let makeArchives end, and free its disk space, while the tunnel is stalled.
	readers, writers := make([]*io.PipeReader, len(dirs)), make([]*io.PipeWriter, len(dirs))
	for i := range dirs {
		readers[i], writers[i] = io.Pipe()
	}
	var mismatch bool
	var failed error
	var making sync.WaitGroup
	making.Go(func() {
		defer abortPipes(writers)
		mismatch, failed = s.store.makeArchives(ctx, q, dirs, nodeDir, commands, writers)
	})
	l := newLink(conn)
	for i, r := range readers {
		err := l.send(func(w io.Writer) error {
			_, err := io.CopyBuffer(w, r, make([]byte, chunkSize))
			return err
		})
		var result archiveResult
		if err != nil || i == len(readers)-1 {
			abortPipes(writers)
			making.Wait()
			result.Mismatch = mismatch
		}
		if err != nil {
			result.Failure = FailureOf(cmp.Or(failed, err))
		}
		_ = json.NewEncoder(l).Encode(result) // if this fails, so does the next archive
		if err != nil {
			return
		}
	}
}

// abortPipes fails the pipes that are still open.
func abortPipes(pipes []*io.PipeWriter) {
	for _, w := range pipes {
		w.CloseWithError(context.Canceled)
	}
}

// makeArchives writes the archive of each directory to its pipe, which it closes only if the archive is complete.
func (s *store) makeArchives(
	ctx context.Context, q Source, dirs []string, nodeDir string, commands Commands, pipes []*io.PipeWriter,
) (mismatch bool, err error) {
	var watched []string // the directories in which the backup takes more space as it runs
	watch := diskspace.Watch
	switch q.Policy.Method {
	case sup.BackupPostgres:
		watched = dirs
	case sup.BackupCommand:
		watched, watch = append([]string{nodeDir}, dirs...), diskspace.WatchOptional
	case sup.BackupPause:
		clones, remove, err := s.clone(ctx, q, dirs, commands)
		defer remove()
		if err != nil {
			return false, err
		}
		watched, dirs = dirs, clones
	}
	err = watch(ctx, watched, func(ctx context.Context) (err error) {
		defer context.AfterFunc(ctx, func() { abortPipes(pipes) })()
		for i, dir := range dirs {
			w := bufio.NewWriterSize(pipes[i], chunkSize)
			mismatch, err = writeArchive(ctx, q, dir, commands, w)
			if err == nil {
				err = w.Flush()
			}
			if err != nil {
				return err
			}
			pipes[i].Close()
		}
		return nil
	})
	if errors.Is(err, diskspace.ErrNoSpace) {
		err = fmt.Errorf("the backup was ended so that it does not fill a disk: %w; free some space", err)
	}
	return mismatch, err
}

// writeArchive writes the archive of one directory. mismatch is set if it lacks the directory's layout.
func writeArchive(ctx context.Context, q Source, dir string, commands Commands, w io.Writer) (mismatch bool, err error) {
	switch q.Policy.Method {
	case sup.BackupCommand:
		return dumpWithScratch(ctx, q, dir, commands, w)
	case sup.BackupPostgres:
		return false, dumpPostgres(ctx, q, dir, commands, w)
	case "", sup.BackupPause, sup.BackupLive:
		if err := packTree(dir, w, q.Policy.Method == sup.BackupLive); err != nil {
			return false, err
		}
		_, err := os.Stat(dir) // a live archive would be empty if the copy was retired meanwhile
		return false, cmp.Or(err, writeEndMarker(w))
	}
	return false, fmt.Errorf("this node does not know the backup method %.100q; upgrade it", q.Policy.Method)
}

// ReadArchives has the node of some volumes make their archives, and calls save for each in turn. The function
// that save receives writes the archive, and returns nil only if it is complete. mismatch is set if an archive
// lacks the layout of its volume.
func (s *Service) ReadArchives(
	ctx context.Context, q Source, save func(i int, write func(io.Writer) error) error,
) (mismatch bool, err error) {
	n := q.Volumes[0].Node
	conn, err := s.callHolder(ctx, n, methodBackup, q)
	if err != nil {
		return false, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	l := newLink(conn)
	read := func(w io.Writer) error {
		var line []byte
		var result archiveResult
		_, err := io.CopyBuffer(w, httputil.NewChunkedReader(l.in), make([]byte, chunkSize))
		if err == nil {
			line, err = l.in.ReadSlice('\n')
		}
		if err == nil {
			err = json.Unmarshal(line, &result)
		}
		if err != nil {
			return unreachable(n, err)
		} else if result.Cause != "" {
			result.Cause = fmt.Sprintf("node %s: %s", n, result.Cause)
			return &result.Failure
		}
		mismatch = mismatch || result.Mismatch
		return nil
	}
	for i := range q.Volumes {
		if err := save(i, read); err != nil {
			return false, err
		}
	}
	return mismatch, nil
}
