//go:build integration

package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

func (h *host) refusesRestart(name, want string) {
	h.t.Helper()
	out, err := h.TryCLI("nodes", "restart", name)
	if h.t.Log(out); err == nil || !strings.Contains(out, want) {
		h.t.Fatalf("want an error with %q, got %v", want, err)
	}
}

// flip damages every occurrence of a text in a file that is in use.
func (h *host) flip(name, text string) (undo func()) {
	f, err := os.OpenFile(h.Path(name), os.O_WRONLY, 0)
	h.Must(err)
	h.t.Cleanup(func() { f.Close() })
	replace := func(from, to string) {
		content := []byte(h.Read(name))
		for at := bytes.Index(content, []byte(from)); at >= 0; at = bytes.Index(content, []byte(from)) {
			copy(content[at:], to)
			_, err := f.WriteAt([]byte(to), int64(at))
			h.Must(err)
		}
	}
	replace(text, "#"+text[1:])
	return func() { replace("#"+text[1:], text) }
}

func TestDamagedDataRefusesTheRestart(t *testing.T) {
	t.Parallel()
	h := newHost(t, "n1", nil).start()
	w := h.startWeb("n1", "args: [only-in-this-entry]")
	rename := func(name string) func() {
		h.Must(os.Rename(h.Path(name), h.Path("moved")))
		return func() { h.Must(os.Rename(h.Path("moved"), h.Path(name))) }
	}
	create := func(name string) func() {
		h.Must(os.MkdirAll(filepath.Dir(h.Path(name)), 0o700))
		h.Write(name, "{")
		return func() { h.Must(os.RemoveAll(h.Path(strings.TrimSuffix(name, "/meta.json")))) }
	}
	for want, damage := range map[string]func() (undo func()){
		"checksum mismatch":   func() func() { return h.flip("n1/raft/raft.db", "only-in-this-entry") },
		"state.db is damaged": func() func() { return h.flip("n1/state.db", "generation") },
		"raft.db is missing":  func() func() { return rename("n1/raft/raft.db") },
		"newest snapshot":     func() func() { return create("n1/raft/snapshots/9-9-9/meta.json") },
		"bundle store":        func() func() { return create("n1/bundles") },
		"writable by other users": func() func() {
			h.Must(os.Chmod(h.Data, 0o777))
			return func() { h.Must(os.Chmod(h.Data, 0o700)) }
		},
	} {
		undo := damage()
		h.refusesRestart("n1", want)
		undo()
		w.unchanged()
	}
	h.CLI("nodes", "restart", "n1")
	w.unchanged()
}

func TestUnusableDiskRefusesTheRestart(t *testing.T) {
	t.Parallel()
	server := newHost(t, "n1", nil).start()
	agent := newHost(t, "n2", server)
	disk, err := machine.MountDisk(agent.Data)
	if errors.Is(err, machine.ErrNoDisk) {
		t.Skip(err)
	}
	agent.Must(err)
	t.Cleanup(func() { agent.Must(disk.Close()) })
	defer disk.Thaw()
	agent.start()
	w := server.startWeb("n2", "")

	ballast, err := os.Create(agent.Path("n2/ballast"))
	agent.Must(err)
	for size, at := int64(256<<20), int64(0); size >= 4096; {
		if syscall.Fallocate(int(ballast.Fd()), 0, at, size) == nil {
			at += size
		} else {
			size /= 2
		}
	}
	server.refusesRestart("n2", "no space left")
	agent.Must(errors.Join(ballast.Close(), os.Remove(ballast.Name())))

	agent.Must(disk.Freeze())
	server.refusesRestart("n2", "has not finished a write")
	agent.Must(disk.Thaw())

	config := agent.Read("n2.yaml")
	agent.configure("cluster: {servers: [{name: n2, addr: %q}]}", agent.RPC)
	server.refusesRestart("n2", "lists only this node")
	agent.Write("n2.yaml", config)

	server.CLI("nodes", "restart", "n2")
	w.unchanged()
}

// The server's own commands survive, but the agent has missed the end of its extended lease.
func TestLostAgentFailsTheRestartOfTheOnlyServer(t *testing.T) {
	t.Parallel()
	server := newHost(t, "n1", nil).start()
	agent := newHost(t, "n2", server).start()
	await.True(t, "the agent is up", func() bool { return server.node("n2").Status == "up" })
	agent.ExpectExit()
	server.Write("script", fmt.Sprintf("#!/bin/sh\ncase $* in *takeover) ;; *) kill -9 %d;; esac\nexec %q \"$@\"", agent.pid(), harness.Supnode(t)))
	server.install(server.Path("script"))
	server.refusesRestart("n1", "n2 lost its lease")
}
