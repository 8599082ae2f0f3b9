//go:build integration

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/jepsen-lite/proc"
	"github.com/supnode/supnode/test/machine"
)

// newKeptHost prepares the only server of a cluster whose nodes have keepers.
func newKeptHost(t *testing.T) *host {
	h := newHost(t, "n1", nil)
	h.cluster.Keeper = true
	return h
}

// crash ends the node's process with a signal, and waits until the next one is ready.
func (h *host) crash(s syscall.Signal) {
	h.Helper()
	h.Must(h.Crash(s))
	h.cluster.AwaitReady(h.name)
}

func (w *web) pid() int {
	pid, _ := strconv.Atoi(strings.Fields(w.identity)[0])
	return pid
}

func isGone(pid int) bool {
	p, found := proc.Get(pid)
	return !found || p.Gone()
}

// awaitEnd waits until the keeper has exited and a command has died.
func (h *host) awaitEnd(w *web) {
	h.Helper()
	_, err := h.Wait(h.cluster.Ctx)
	h.Must(err)
	await.True(h.t, "the command dies", func() bool { return isGone(w.pid()) })
}

func TestCrashKeepsCommandsAndConnections(t *testing.T) {
	t.Parallel()
	server := newKeptHost(t).start()
	agent := newHost(t, "n2", server).start()
	w := server.startWeb("n2", "")
	_, query := w.pooled()
	for _, state := range []string{"1", "2", "3"} {
		w.expect("/checkpoint?"+state, state)
	}
	session := server.node("n2").Incarnation

	agent.crash(syscall.SIGQUIT)
	query()
	w.expect("/checkpoint?4", "4")
	server.crash(syscall.SIGKILL)
	query()
	server.CLI("nodes", "restart", "--all") // with a guardian and a proxy that the keeper has adopted
	server.Await("supnode events", "node_crashed")
	agent.crash(syscall.SIGQUIT)
	query()
	w.expect("/?after", w.identity)
	w.expect("/checkpoint?5", "5")

	if now := server.node("n2").Incarnation; now != session {
		t.Errorf("the session of n2 was %v and is %v", session, now)
	}
	server.Await("supnode logs app/web", "request after")
	agent.awaitMetric("supnode_crashes_total 1")
	status := server.Await("supnode status", "n2", "crash 1")
	trace := regexp.MustCompile(`/\S+/crashes/\S+\.txt`).FindString(status)
	text, err := os.ReadFile(trace)
	server.Must(err)
	server.Contains(string(text), "SIGQUIT", "goroutine ")
	server.Await("supnode events", "node_crashed", trace, "killed by SIGKILL")

	server.CLI("stop", "app")
	if !isGone(w.pid()) {
		t.Error("the command has survived its stop")
	}
	server.cluster.Terminate("n2")
}

func TestExitWhileNoNodeRunsIsReported(t *testing.T) {
	t.Parallel()
	h := newKeptHost(t).start()
	h.CLI("run", "job", "--restart", "temporary", "--", "/bin/sh", "-c",
		`echo $$ > "$0.pid"; until [ -e "$0" ]; do sleep 0.05; done; echo last words; exit 3`, h.Path("end"))
	pid, _ := strconv.Atoi(h.Await("grep . end.pid"))
	keeper, _ := h.MainPID()
	h.Must(syscall.Kill(keeper, syscall.SIGSTOP))
	h.Must(h.Crash(syscall.SIGKILL))
	h.Write("end", "")
	await.True(t, "the job exits", func() bool { return isGone(pid) })
	h.Must(syscall.Kill(keeper, syscall.SIGCONT))
	h.awaitLog("exit status 3")
	h.Await("supnode logs job", "last words")
}

// Actors die with the process, so its session ends. Only keep commands survive that.
func TestCrashOfNodeWithActorsSparesOnlyKeepCommands(t *testing.T) {
	t.Parallel()
	h := newKeptHost(t)
	h.install(machine.Program(t, "test/program/greeter"))
	h.start()
	kept := h.startWeb("n1", "on_disconnect: keep")
	leased := h.publishWeb("leased", "n1", machine.Addr(), "")
	h.Write("actors.yaml", fmt.Sprintf("{name: actors, children: [{id: one, behavior: greeter, args: [{notes: %q}]}]}", h.Path("notes")))
	h.CLI("apply", "actors.yaml")
	h.crash(syscall.SIGKILL)
	h.Await("wc -l < notes", "2")
	await.True(t, "the other command is replaced", func() bool { id, err := leased.try("/"); return err == nil && id != leased.identity })
	if !isGone(leased.pid()) {
		t.Error("the command runs twice")
	}
	kept.unchanged()
}

// A crash closes the node's end of the pipe, which must not look like the end of the input.
func TestCrashDoesNotEndInput(t *testing.T) {
	t.Parallel()
	const script = `echo $$ > "$0.pid"; cat > /dev/null; touch "$0.complete"`
	for name, args := range map[string][]string{"guest": {"exec", "-i", "app/web"}, "job": {"run", "job", "--wait", "-i", "--restart", "temporary"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newKeptHost(t).start()
			h.startWeb("n1", "")
			client := exec.CommandContext(t.Context(), harness.Supnode(t),
				append(args, "--addr", h.Admin, "--", "/bin/sh", "-c", script, h.Path("reader"))...)
			input, err := client.StdinPipe()
			h.Must(errors.Join(err, client.Start()))
			t.Cleanup(func() { _ = client.Wait() })
			_, err = io.WriteString(input, "DELETE FROM orders")
			h.Must(err)
			pid, _ := strconv.Atoi(h.Await("grep . reader.pid"))
			h.crash(syscall.SIGKILL)
			await.True(t, "the reader is killed", func() bool { return isGone(pid) })
			h.Run("test ! -e reader.complete")
		})
	}
}

func TestCommandsEndWhenRecoveryIsImpossible(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		cause func(*host)
		want  string
	}{
		"keeper_killed": {func(h *host) { h.Must(h.Kill()) }, ""},
		"crash_loop": {func(h *host) {
			for h.Running() {
				_ = h.Crash(syscall.SIGKILL) // it fails once the keeper has exited
			}
		}, "keeps crashing"},
		"changed_config": {func(h *host) {
			h.configure("exec: {enabled: false}")
			h.Must(h.Crash(syscall.SIGKILL))
		}, "exec.enabled has changed"},
		"silent_guardian": {func(h *host) {
			guardian := childrenNamed(h.pid(), proxyName, false)[0]
			h.Must(syscall.Kill(guardian, syscall.SIGSTOP))
			h.Cleanup(func() { _ = syscall.Kill(guardian, syscall.SIGCONT) })
			h.Must(h.Crash(syscall.SIGKILL))
		}, "ask the guardian for its commands"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newKeptHost(t).start()
			w := h.startWeb("n1", "on_disconnect: keep")
			h.ExpectExit()
			c.cause(h)
			h.awaitEnd(w)
			h.awaitLog(c.want)
		})
	}
}

// The new binary passes its check, and then crashes before it has recorded anything.
func TestCrashOfNewBinaryBringsBackTheOldOne(t *testing.T) {
	t.Parallel()
	h := newKeptHost(t).start()
	w := h.startWeb("n1", "on_disconnect: keep")
	_, query := w.pooled()
	h.install(h.Write("broken", fmt.Sprintf("#!/bin/sh\ncase \"$*\" in *takeover*) exec %q \"$@\";; esac\nkill -KILL $$\n", harness.Supnode(t))))
	if out, err := h.TryCLI("nodes", "restart", "n1"); err == nil {
		t.Errorf("the restart has succeeded: %s", out)
	}
	h.awaitMetric("supnode_crashes_total 1")
	h.cluster.AwaitReady("n1")
	query()
	w.unchanged()
}

// `systemctl kill` sends its signal to every process, so the node gets it twice.
func TestSignalToKeeperAndNodeLeavesGracefully(t *testing.T) {
	t.Parallel()
	h := newKeptHost(t).start()
	h.CLI("run", "slow", "--", "/bin/sh", "-c", `trap 'sleep 1; touch "$0.stopped"; exit' TERM; touch "$0"; sleep 999 & wait`, h.Path("slow"))
	h.Await("test -e slow")
	node := h.pid()
	h.Must(errors.Join(h.Term(), syscall.Kill(node, syscall.SIGTERM)))
	if status, err := h.Wait(h.cluster.Ctx); status != 0 || err != nil {
		t.Errorf("the keeper exited with status %d, %v", status, err)
	}
	h.Run("test -e slow.stopped")
}

// The source of the volume and the leader, which runs restic, crash while restic is running.
func TestCrashesDuringABackup(t *testing.T) {
	t.Parallel()
	h := newBackupHosts(t, 3, debianRestic, "")
	h.Keeper = true
	h.Write("bin/restic", fmt.Sprintf(`#!/bin/sh
case " $* " in *" backup "*) if rm %q 2> /dev/null; then touch %q; while [ -e %[2]q ]; do sleep 0.1; done; fi;; esac
exec %s "$@"`, h.Path("hold"), h.Path("held"), debianRestic))
	h.StartNodes(h.Names()...)
	h.deployFiles("uploads: off")
	h.setUp()
	const incarnation = "supnode exec shop/db -- printenv SUPNODE_INCARNATION"
	before := h.Run(incarnation)
	for _, victim := range []string{"n3", h.AwaitLeader()} {
		h.Run("exec > /dev/null 2>&1; touch hold; supnode backups run shop/pgdata &")
		h.Await("test -e held")
		h.Must(h.Node(victim).Crash(syscall.SIGKILL))
		h.AwaitReady()
		h.Run("rm held")
		h.Await(inChild("db", `n=$(wc -l < rows); sleep 0.2; test $(wc -l < rows) -gt $n`))
		h.Await("supnode backups run shop/pgdata")
	}
	h.Await("echo left: $(find volumes-* -name '.clone-*').", "left: .")
	if after := h.Run(incarnation); after != before {
		t.Errorf("the database had the incarnation %s, and has %s", before, after)
	}
}

func TestFiftyCrashesOfAFollowerRestartNoCommand(t *testing.T) {
	machine.SkipUnlessTiming(t)
	c := harness.Start(t, harness.Config{Keeper: true, Timing: harness.Lease(500*time.Millisecond, 3*time.Second)})
	c.Write("pool.yaml", fmt.Sprintf(`{name: pool, selector: spread, children: [{id: w, count: 9, command: /bin/sh,
  args: [-c, 'echo >> "$0"; exec sleep 9999', %q]}]}`, c.Path("starts")))
	c.Run("supnode apply --watch 0 pool.yaml")
	c.Await("wc -l < starts", "9")
	for i := range 50 {
		n := c.Node(c.Others(c.AwaitLeader())[i%2])
		c.Must(errors.Join(n.AwaitCrashBudget(c.Ctx, 1), n.Crash(syscall.SIGKILL)))
		await.True(t, "the crash is reported", func() bool { return strings.Count(c.CLI("events"), "node_crashed") > i })
		if commands, err := n.Commands(); len(commands) != 3 || c.Read("starts") != strings.Repeat("\n", 9) {
			t.Fatalf("crash %d of %s has left %v, %v:\n%s", i+1, n.Name, commands, err, c.CLI("ps"))
		}
	}
	if events := c.CLI("events"); strings.Contains(events, "node_failure_detected") {
		t.Errorf("a session has ended:\n%s", events)
	}
}

// buildPoisonable returns a supnode whose Apply panics at an entry that names the supervisor "poison".
func buildPoisonable(t *testing.T) string {
	const hook = "f.applying.Store(log)"
	s := harness.NewShell(t, t.TempDir(), func() []string { return nil })
	path, err := filepath.Abs("../../fsm/raft.go")
	s.Must(err)
	source, err := os.ReadFile(path)
	s.Must(errors.Join(err, harness.Lacks(string(source), hook)))
	changed := strings.Replace(string(source), hook, hook+`
		for _, c := range entry.Commands {
			if c.Concerns().Supervisor == "poison" {
				panic("poisoned")
			}
		}`, 1)
	overlay, err := json.Marshal(map[string]any{"Replace": map[string]string{path: s.Write("poisonable.go", changed)}})
	s.Must(err)
	build := machine.Build("github.com/supnode/supnode/cmd/supnode", s.Path("supnode"), "-overlay", s.Write("overlay.json", string(overlay)))
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return s.Path("supnode")
}

func TestPanicInApplyLeavesRoutesAndKeepCommands(t *testing.T) {
	machine.SkipUnlessRelease(t) // it compiles much of the program again
	binary := buildPoisonable(t)
	t.Parallel()
	c := harness.New(t, harness.Config{Binary: binary, Keeper: true})
	var routes []string
	for _, name := range c.Names() {
		routes = append(routes, machine.Addr())
		c.Must(c.Node(name).Configure(fmt.Sprintf("routes: {http: %q}", routes[len(routes)-1])))
	}
	c.StartNodes(c.Names()...)
	self, err := os.Executable()
	c.Must(err)
	c.Write("shop.yaml", fmt.Sprintf(`{name: shop, children: [{id: web, command: %q, env: {ROLE: web}, on_disconnect: keep,
  route: {hosts: [shop.test], tls: "off"}}]}`, self))
	c.Run("supnode apply --watch 0 shop.yaml")
	visit := func(addr string) string { return "curl -sf -H 'Host: shop.test' " + addr }
	identity := c.Await(visit(routes[0]))

	_, _ = c.Try("supnode run poison --timeout 5s -- /bin/true") // no server lives to answer
	var poisoned []string                                        // the third server may never learn that the entry is committed
	await.True(t, "a majority runs without its server", func() bool {
		poisoned = slices.DeleteFunc(slices.Clone(c.Names()), func(name string) bool {
			return !strings.Contains(c.NodeLog(name), "a log entry crashes this server")
		})
		return len(poisoned) >= 2
	})
	for i, name := range c.Names() {
		await.Nil(t, "the lease lapses", func() error { return harness.Lacks(c.NodeLog(name), "lease lapsed") })
		c.Await(visit(routes[i]), identity)
	}
	for _, name := range poisoned {
		c.Log(c.Await("supnode status --addr "+c.Node(name).Admin, "raft recover DATA_DIR --before", "/crashes/"))
	}
}
