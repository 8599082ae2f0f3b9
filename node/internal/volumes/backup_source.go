package volumes

import (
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
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/console"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// methodBackup asks a node for the archives of volumes that may be in use: Source → the ticket of a tunnel.
// Each archive travels as in an export, followed by a line with a Failure, which is empty after a success.
const methodBackup = "volume.backup"

const (
	// maxOutput is how much of a failed program's last output is kept.
	maxOutput = 500
	// lateDelay is the pause after each chunk while a node's lease is late, which the transfer may be causing.
	lateDelay = 20 * time.Millisecond
)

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
	// Child and Inc identify the incarnation in which the policy's command runs.
	Child sup.Key         `cbor:"3,keyasint"`
	Inc   sup.Incarnation `cbor:"4,keyasint"`
}

// Failure is an error with the last output of the program that caused it, which viewers must not see.
type Failure struct{ Cause, Output string }

func (f *Failure) Error() string { return strings.TrimSuffix(f.Cause+": "+f.Output, ": ") }

// FailureOf converts any error to a Failure.
func FailureOf(err error) Failure {
	if f, ok := errors.AsType[*Failure](err); ok {
		return Failure{fsm.KeptText(f.Cause), fsm.KeptText(f.Output)}
	} else if p, ok := errors.AsType[*sup.Problem](err); ok {
		return Failure{Cause: fsm.KeptText(p.Detail)}
	}
	return Failure{Cause: fsm.KeptText(err.Error())}
}

// stackFrame matches a part of the stack trace that restic 0.14 prints after its reason.
var stackFrame = regexp.MustCompile(`(?m)^\S+\n\t\S+:\d+$`)

// Tail keeps the end of a program's output.
type Tail struct{ text []byte }

func (t *Tail) Write(p []byte) (int, error) {
	t.text = append(t.text, p...)
	t.text = t.text[max(0, len(t.text)-32*maxOutput):] // more than is shown, because Line removes stack traces and secrets
	return len(p), nil
}

// Line returns the output as one line, without the given secrets.
func (t *Tail) Line(secrets ...string) string {
	text := stackFrame.ReplaceAllString(string(t.text), "")
	for _, secret := range secrets {
		text = strings.ReplaceAll(text, secret, "***")
	}
	text = strings.Join(strings.Fields(text), " ")
	return strings.ToValidUTF8(text[max(0, len(text)-maxOutput):], "")
}

// ServeBackups registers the method that ReadArchives calls. commands returns nil if the node runs none.
func (s *Service) ServeBackups(commands func() Commands) {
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
		return s.host.IssueTicket(from, func(conn net.Conn) { s.sendArchives(conn, q, dirs, local) })
	})
}

func (s *Service) sendArchives(conn net.Conn, q Source, dirs []string, commands Commands) {
	ctx, cancel := context.WithCancel(context.Background())
	defer func() { conn.Close(); <-ctx.Done() }()
	go func() { // the caller sends nothing, so a read ends only with the tunnel
		defer cancel()
		_, _ = conn.Read(make([]byte, 1))
	}()
	var err error
	if q.Policy.Method == sup.BackupPause {
		var remove func()
		dirs, remove, err = s.store.clone(ctx, q, dirs, commands)
		defer remove()
	}
	l := newLink(conn)
	for _, dir := range dirs {
		err = l.send(func(w io.Writer) error {
			switch w = (pacedWriter{w, s.host}); {
			case err != nil:
				return err
			case q.Policy.Method == sup.BackupCommand:
				return dump(ctx, q, dir, commands, w)
			}
			if err := packTree(dir, w, q.Policy.Method == sup.BackupLive); err != nil {
				return err
			}
			_, err := os.Stat(dir) // a live archive would be empty if the copy was retired meanwhile
			return cmp.Or(err, writeEndMarker(w))
		})
		var result Failure
		if err != nil {
			result = FailureOf(err)
		}
		if json.NewEncoder(l).Encode(result) != nil || err != nil {
			return
		}
	}
}

// pacedWriter slows a transfer while the node's lease is late.
type pacedWriter struct {
	io.Writer
	host *service.Host
}

func (w pacedWriter) Write(p []byte) (int, error) {
	if len(p) > tarBlock && w.host.LeaseIsLate() {
		time.Sleep(lateDelay)
	}
	return w.Writer.Write(p)
}

// ReadArchives has the node of some volumes make their archives, and calls save for each in turn. The function
// that save receives writes the archive, and returns nil only if it is complete.
func (s *Service) ReadArchives(ctx context.Context, q Source, save func(v fsm.Volume, write func(io.Writer) error) error) error {
	n := q.Volumes[0].Node
	conn, err := s.callHolder(ctx, n, methodBackup, q)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	l := newLink(conn)
	read := func(w io.Writer) error {
		var line []byte
		var result Failure
		_, err := io.CopyBuffer(pacedWriter{w, s.host}, httputil.NewChunkedReader(l.in), make([]byte, chunkSize))
		if err == nil {
			line, err = l.in.ReadSlice('\n')
		}
		if err == nil {
			err = json.Unmarshal(line, &result)
		}
		if err != nil {
			return unreachable(n, err)
		} else if result.Cause != "" {
			return &Failure{fmt.Sprintf("node %s: %s", n, result.Cause), result.Output}
		}
		return nil
	}
	for _, v := range q.Volumes {
		if err := save(v, read); err != nil {
			return err
		}
	}
	return nil
}

// Stage is like Import, for an archive that a function writes. The volume is unchanged until bind is called.
func (s *Service) Stage(ctx context.Context, k sup.Key, to sup.NodeName, write func(io.Writer) error) (bind func() error, disowned bool, err error) {
	info, err := s.lookUpUnused(ctx, k)
	if err != nil {
		return nil, false, err
	}
	var source error
	staged, err := s.upload(ctx, recordOf(info), to, func(w io.Writer) error {
		source = write(pacedWriter{w, s.host})
		return source
	})
	if f, ok := errors.AsType[*Failure](source); ok {
		return nil, false, f
	}
	return func() error {
		_, err := s.rebind(ctx, info, sup.VolumeCopy{ID: staged.Copy, Node: to})
		return err
	}, staged.Disowned, err
}
