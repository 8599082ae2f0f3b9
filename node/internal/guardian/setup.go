//go:build linux

package guardian

import (
	"crypto/rand"
	"fmt"
	"os"

	"github.com/supnode/supnode/internal/host/fileperm"
	"github.com/supnode/supnode/internal/secret"
	"github.com/supnode/supnode/internal/stream/console"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/logstore"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
)

// setUp resolves a task's command and acquires its resources. It may block, so it runs outside the event
// loop and writes only to p. After an error, the caller must discard p.
func (r *Runner) setUp(p *preparedTask) (err error) {
	t, config := p.task, r.config
	p.program, err = ParseProgram(t.spawn.Args)
	if err != nil {
		return err
	}
	p.program, config, err = t.bundles.locate(p.program, config)
	if err != nil {
		return err
	}
	p.program, p.filesDir, err = r.writeFiles(p.program, config, t.spawn)
	if err != nil {
		return err
	}
	p.program, err = p.program.withArgSecrets(t.spawn.Secrets)
	if err != nil {
		return err
	}
	p.request, p.livenessSpawn, p.readiness, err = p.program.prepareStart(config, t.spawn)
	if err != nil {
		return err
	}
	p.credentials = newCredentials(t.spawn.Spawn, secret.FindAll(p.request.Env))
	r.cgroups.AdjustCap()
	p.cgroup, err = r.confine(p.program.Limits, t.spawn.Inc)
	if err != nil {
		return err
	}
	if p.cgroup == nil && len(t.namedVolumes()) > 0 {
		p.cgroup = r.cgroups.ForPausing() // a backup pauses the command through its cgroup
	}
	if err := r.openOutput(p); err != nil {
		return err
	}
	p.childSocket = r.openChildSocket(t, &p.request)
	r.enableNotify(&p.request, p.program)
	if p.program.Image != "" {
		return r.containerize(p)
	}
	return nil
}

// openOutput connects a command to its log and, if it has attach, to a future client.
func (r *Runner) openOutput(p *preparedTask) (err error) {
	spawn := p.task.spawn
	log := logstore.OpenWriter(r.logs, spawn.Key)
	if spawn.Attempt != nil { // the output of a scheduled run can be read separately
		log.BeginIndexed(spawn.Inc)
	} else {
		log.Begin(spawn.Inc)
	}
	p.output, err = newOutput(log, p.credentials.mask)
	if err != nil {
		return err
	}
	p.output.policy = p.program.Log
	switch {
	case p.program.Attach != "":
		return r.prepareAttachment(p.output, p.program)
	case p.program.Log == sup.LogSplit && !p.program.TTY:
		return p.output.split(p.program.StdinOpen)
	}
	return nil
}

// prepareStart builds the spawn requests for a command and its liveness probe, and sets up readiness.
func (p Program) prepareStart(c Config, spawn agent.Spawn) (request, probeSpawn wire.Spawn, check *readiness, err error) {
	if request, probeSpawn, err = p.prepare(c, spawn); err != nil || p.Image != "" { // containerize adds the readiness
		return request, probeSpawn, nil, err
	}
	if why := fileperm.Changeable(request.Path); why != "" {
		c.Logger.Warn("command can be modified by other users", "child", spawn.Key.String(), "command", request.Path, "reason", why)
	}
	if ready := p.readyCondition(spawn); ready != nil {
		check, err = newReadiness(*ready, &request, c)
	}
	return request, probeSpawn, check, err
}

// openChildSocket returns nil if the command has to run without a child socket.
func (r *Runner) openChildSocket(t *task, request *wire.Spawn) *childSocket {
	if r.config.Door == nil || r.record == nil { // nothing would serve the socket, or it has no directory
		return nil
	}
	log := r.config.Logger.With("child", t.spawn.Key.String())
	dir, _ := r.record.MakeSocketDir() // if this fails, so does the next call
	s, err := openChildSocket(dir, request, func(pid int) bool { return r.owns(t, pid) }, log)
	if err != nil {
		log.Warn("starting command without "+envChildSocket, "error", err)
		return nil
	}
	return s
}

func (r *Runner) serveChildSocket(t *task) {
	if socket := t.childSocket; socket != nil {
		r.work.Go(func() { r.config.Door(socket, t.spawn.Key, t.spawn.Inc) })
	}
}

// enableNotify requests a notify socket if the program needs one. Its name is a path if possible,
// because some clients, such as those of Puma and Sidekiq, do not support abstract names.
func (r *Runner) enableNotify(s *wire.Spawn, p Program) {
	if p.Watchdog == 0 && (p.Ready == nil || !p.Ready.Notify) {
		return
	}
	dir, err := r.record.MakeSocketDir()
	if err != nil {
		r.config.Logger.Warn("starting command with an abstract "+envNotifySocket, "child", s.Key.String(), "error", err)
		dir = "@supnode"
	}
	s.NotifySocket = dir + "/" + rand.Text()
	setenv(s, envNotifySocket, s.NotifySocket)
	if p.Watchdog > 0 {
		setenv(s, "WATCHDOG_USEC", fmt.Sprint(p.Watchdog.Std().Microseconds()))
	}
}

// prepareAttachment gives a command a terminal, or pipes for stdin and stderr.
func (r *Runner) prepareAttachment(o *output, p Program) (err error) {
	var stdin, input *os.File
	if p.Terminal != "" {
		stdin, input, err = o.useTerminal(p.Terminal)
	} else {
		if o.stderr, err = newOutput(stderrOf{o}, o.tail.mask); err != nil {
			return err
		}
		stdin, input, err = os.Pipe()
	}
	if err == nil {
		o.client = &attachment{
			required: p.Attach == sup.AttachRequired, stdin: stdin, input: input, detach: func() {},
			streams: make(chan console.Streams, 1), finished: make(chan struct{}), quit: r.quit,
		}
	}
	return err
}

// discard releases the resources of a task that will not start.
func (r *Runner) discard(p preparedTask) {
	r.removeFiles(p.filesDir)
	r.releaseContainer(p.task.spawn, p.program)
	if p.output != nil {
		p.output.discard()
	}
	p.cgroup.Remove()
	_ = p.childSocket.Close()
}
