package runcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"

	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/internal/stream/console"
	"github.com/supnode/supnode/supervisor"
)

// jobStreams is how a job is connected to this command.
type jobStreams struct {
	input    *jobInput
	attach   bool // otherwise the job gets no input, and its output comes from its log
	isJoined bool // this command's stdout and stderr are one file, pipe or terminal
	wantsLog bool // the user chose a flag with which the output comes from the log, as one stream
	terminal bool // the job has a terminal, which is connected to ours instead of input
	version  int  // of the cluster
	unlogged bool // the output that reaches this command is not in the log
}

// planStreams makes the job of f wait for this command to attach, if it can. If it cannot, input is
// refused before anything starts.
func (c *command) planStreams(ctx context.Context, f *childFlags) (jobStreams, error) {
	var cluster struct{ Version int }
	if err := c.Get(ctx, &cluster, nil, "v1", "cluster"); err != nil {
		return jobStreams{}, err
	}
	version := cluster.Version
	if f.interactive && f.exec["tty"] == true {
		return jobStreams{input: newJobInput(nil, false), terminal: true, version: version}, c.planTerminal(f)
	}
	s := jobStreams{input: newJobInput(c.In, f.interactive), version: version}
	s.isJoined = os.SameFile(statOf(c.jobOutput()), statOf(c.Err))
	obstacle := ""
	switch restart := f.spec["restart"]; {
	case f.exec["tty"] == true || f.exec["stdin_open"] == true || restart != nil && restart != string(supervisor.Temporary):
		obstacle = "a job with --tty but no -i, --stdin-open or --restart transient takes no input"
		s.wantsLog = true
	case !feature.Attach.In(version):
		obstacle = "this cluster is too old to pass input to a job; upgrade all nodes and run supnode cluster upgrade"
	}
	needed := f.interactive || s.input.hasData(inputGrace)
	switch s.attach = obstacle == ""; {
	case s.attach && needed:
		f.exec["attach"] = supervisor.AttachRequired
	case s.attach:
		f.exec["attach"] = supervisor.AttachOptional
	case needed:
		return s, session.Usagef("%s, or add < /dev/null if the input is not meant for the job", obstacle)
	}
	return s, nil
}

// splitLog has the log keep the outputs of a job apart if this command will not attach to them. A terminal has only one.
// Only a single stream keeps their order, which matters if both go to one place.
func (s *jobStreams) splitLog(f *childFlags) {
	if s.wantsLog && !s.isJoined && f.exec["tty"] != true && f.exec["log"] == nil && feature.SplitLogs.In(s.version) {
		f.exec["log"], s.wantsLog = supervisor.LogSplit, false
	}
}

// planTerminal gives the job of f a terminal like ours.
func (c *command) planTerminal(f *childFlags) error {
	if !isTerminalInput(c.In) {
		return errNoTerminal
	}
	if restart := f.spec["restart"]; c.JSON() || restart != nil && restart != string(supervisor.Temporary) {
		return session.Usagef("-it cannot be combined with -o json or --restart transient")
	}
	size := sizeOf(int(c.In.(*os.File).Fd()))
	delete(f.exec, "tty")
	f.exec["attach"], f.exec["terminal"] = supervisor.AttachRequired, fmt.Sprintf("%dx%d", size.Columns, size.Rows)
	env, err := json.Marshal(fields{"TERM": cmp.Or(os.Getenv("TERM"), "xterm")})
	f.exec.fillFrom(map[string]json.RawMessage{"env": env})
	return err
}

// notAttachedError means that a job has sent none of its output to this command.
type notAttachedError struct{ error }

func (e notAttachedError) Unwrap() error { return e.error }

// attachJob connects this command's streams to a job that has started, and returns how many bytes of
// each output it has printed. With -o json, all of them go to stderr.
func (c *command) attachJob(ctx context.Context, k supervisor.Key, input *jobInput) (printed byteCounts, err error) {
	carrier, err := c.OpenConsole(ctx, k, console.ExecRequest{Attach: true})
	if err != nil {
		return printed, notAttachedError{err}
	}
	out, errs := eventline.ForLog(c.jobOutput()), eventline.ForLog(c.Err)
	var mu sync.Mutex // guards the screens, printed and over
	over := false
	counted := func(to io.Writer, count *int) writerFunc {
		return func(p []byte) (int, error) {
			mu.Lock()
			defer mu.Unlock()
			n, err := to.Write(p)
			*count += n
			return n, err
		}
	}
	input.onIdle = func() {
		mu.Lock()
		defer mu.Unlock()
		switch {
		case over:
		case input.keepOpen:
			fmt.Fprintln(errs, "supnode: the job's stdin is open but has had no input yet; add < /dev/null if it needs none")
		default:
			fmt.Fprintf(errs, "supnode: closed the job's stdin after %s without input; -i keeps it open\n", inputIdleTimeout)
		}
	}
	_, err = console.Client{In: input, Out: counted(out, &printed.stdout), Err: counted(errs, &printed.stderr)}.Run(ctx, carrier)
	if errors.Is(err, console.ErrLost) {
		err = errors.New("the connection to the node was lost")
	}
	mu.Lock()
	defer mu.Unlock()
	over = true
	return printed, errors.Join(err, out.Finish(), errs.Finish())
}

func (c *command) jobOutput() io.Writer {
	if c.JSON() {
		return c.Err
	}
	return c.Out
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }
