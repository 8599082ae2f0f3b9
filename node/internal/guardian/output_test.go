//go:build linux

package guardian

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/secret"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/logstore"
	"github.com/supnode/supnode/test/await"
	"golang.org/x/sys/unix"
)

func TestOutputGoesToLog(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := newRig(t)
	s := r.shell("echo out; echo err >&2")
	r.waitEnd(s)
	path := filepath.Join(r.dir, "logs", "pool", "c1.log")
	holds := func(want string) func() bool {
		return func() bool { text, _ := os.ReadFile(path); return string(text) == want }
	}
	await.True(t, "the log has stdout and stderr", holds("out\nerr\n"))
	again := spawnOf(r.session, "c1", 100, Program{Command: "/bin/sh", Args: []string{"-c", "echo again"}})
	r.Spawn(again)
	r.waitEnd(again)
	await.True(t, "the next incarnation's output is appended", holds("out\nerr\nagain\n"))
}

func TestContinuousOutputDoesNotBlockCommand(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	r := newRig(t, func(c *Config) {})
	done := filepath.Join(r.dir, "done")
	s := r.start(Program{Command: "/bin/sh", Args: []string{"-c", `head -c 35000000 /dev/zero; echo > $0; exec sleep 1000`, done}})
	r.waitStarted(s)
	await.True(t, "35 MB are written", func() bool { _, err := os.Stat(done); return err == nil })
	r.Kill(agent.Kill{Key: s.Key, Inc: s.Inc})
	r.waitEnd(s)
	for _, name := range []string{"c1.log", "c1.log.1", "c1.log.2"} {
		info, err := os.Stat(filepath.Join(r.dir, "logs", "pool", name))
		switch {
		case err != nil && r.logs.Health().Lost == 0: // a slow disk may have dropped some
			t.Errorf("cannot stat %s although no output was lost: %v", name, err)
		case err == nil && info.Size() > logstore.DefaultLogSize:
			t.Errorf("%s has %d bytes, want at most %d", name, info.Size(), logstore.DefaultLogSize)
		}
	}
	if _, err := os.Stat(filepath.Join(r.dir, "logs", "pool", "c1.log.3")); err == nil {
		t.Error("a fourth file is kept")
	}
}

// refill stands in for an unrelated process that keeps the pipe full.
type refill struct {
	fd   int
	used atomic.Bool
}

func (r *refill) Write(p []byte) (int, error) {
	r.used.Store(true)
	return unix.Write(r.fd, p)
}

func (*refill) Release() {}

func TestEndlessOutputDoesNotDelayExit(t *testing.T) {
	log := &refill{}
	o, err := newOutput(log, secret.Mask{})
	if err != nil {
		t.Fatal(err)
	}
	defer o.closeWriteEnd()
	log.fd = o.write
	_, _ = unix.Write(o.write, make([]byte, 4096))
	go o.pump()
	await.True(t, "the pump is reading", log.used.Load)
	o.finish()
	select {
	case <-o.ended:
	case <-time.After(await.Timeout):
		t.Error("the pump still reads the pipe of an exited command")
	}
}
