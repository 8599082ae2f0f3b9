//go:build integration

package e2e

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

// The second build is an application, which has a behavior that the first lacks.
func TestUpgradeKeepsCommands(t *testing.T) {
	t.Parallel()
	h := newHost(t, "n1", nil).start()
	h.Must(os.Mkdir(h.Path("site"), 0o755))
	h.Write("site/page", "from the bundle")
	w := h.startWeb("n1", `bundle: ./site, writable: true`)
	copyDir, err := w.try("/dir")
	h.Must(err)
	w.expect("/?before", w.identity)
	for _, state := range []string{"1", "2", "3"} {
		w.expect("/checkpoint?"+state, state)
	}
	before := h.node("n1")

	h.install(machine.Program(t, "test/program/greeter"))
	h.configure("{exec: {allow: [/nowhere/*]}, node: {tags: {zone: b}}}")
	h.CLI("nodes", "restart", "n1")

	w.expect("/?after", w.identity)
	w.expect("/checkpoint?4", "4")
	w.expect("/file?path=page", "from the bundle")
	if after := h.node("n1"); after.Incarnation != before.Incarnation || after.Tags["zone"] != "b" || !slices.Contains(after.Behaviors, "greeter") {
		t.Errorf("the node was %+v and is %+v", before, after)
	}
	h.awaitLog("the new config would not let it start again")
	await.True(t, "the log has the output of both periods", func() bool {
		return regexp.MustCompile(`(?s)request before\n.*request after\n`).MatchString(h.CLI("logs", "app/web"))
	})
	if out, err := h.TryCLI("run", "forbidden", "--wait", "--", "/bin/true"); err == nil || !strings.Contains(out, "exec.allow") {
		t.Errorf("the new exec.allow does not apply: %v\n%s", err, out)
	}
	if out, err := h.TryCLI("start", "--config", "n1.yaml"); err == nil {
		t.Errorf("a second node started: %s", out)
	}

	h.Must(syscall.Kill(h.pid(), syscall.SIGHUP))
	h.awaitLog("SIGHUP: reloading")
	h.CLI("stop", "app/web")
	await.True(t, "the writable copy is removed", func() bool { _, err := os.Stat(copyDir); return os.IsNotExist(err) })
	h.cluster.Terminate("n1")
}

func TestRefusedRestartKeepsServing(t *testing.T) {
	t.Parallel()
	h := newHost(t, "n1", nil).start()
	w := h.startWeb("n1", "")
	config, binary := h.Read("n1.yaml"), harness.Supnode(t)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	h.Must(err)
	defer taken.Close()
	script := func(text string) func() {
		return func() {
			h.Write("script", "#!/bin/sh\n"+text)
			h.install(h.Path("script"))
		}
	}
	for _, c := range []struct {
		change func()
		want   string
	}{
		{func() { h.configure("exec: {allow: null, alow: [/**]}") }, "alow"},
		{func() { os.Remove(h.File) }, "cannot read the config"},
		{func() { h.configure("node: {data_dir: other}") }, "node.data_dir has changed"},
		{func() { h.configure("exec: {enabled: false}") }, "exec.enabled has changed"},
		{func() { h.configure("admin: {listen: %q}", taken.Addr()) }, "admin.listen"},
		{func() { h.configure("admin: {socket: missing/admin.sock}") }, "admin.socket"},
		{func() { h.install(h.Path("missing")) }, "cannot find the installed binary"},
		{func() { h.install(h.Path("n1/state.db")) }, "cannot run the installed binary"},
		{script(`echo "unknown flag: $4" >&2; exit 2`), "is not a version of supnode that can restart in place"},
		{script(`exit 0`), "is not a version of supnode that can restart in place"},
		// This passes the check, so the node cancels the restart after it has frozen.
		{script(fmt.Sprintf(`%q "$@" && echo >> %q`, binary, h.File)), "changed during the restart"},
	} {
		c.change()
		if out, err := h.TryCLI("nodes", "restart", "n1"); err == nil || !strings.Contains(out, c.want) {
			t.Errorf("want an error with %q, got %v:\n%s", c.want, err, out)
		}
		h.Write("n1.yaml", config)
		h.install(binary)
		w.unchanged()
	}
	w.expect("/checkpoint?thawed", "thawed")
	h.CLI("nodes", "restart", "n1")
	w.unchanged()
}

func TestAgentAndServerRestart(t *testing.T) {
	t.Parallel()
	server := newHost(t, "n1", nil).start()
	agent := newHost(t, "n2", server).start()
	w := server.startWeb("n2", "")
	old := agent.Admin
	agent.Admin = machine.Addr()
	agent.configure("admin: {listen: %q}", agent.Admin)

	server.CLI("nodes", "restart", "--all")

	w.unchanged()
	w.expect("/checkpoint?1", "1")
	if got := agent.node("n2").Admin; !strings.Contains(got, agent.Admin) {
		t.Errorf("the agent's admin address is %s, want %s", got, agent.Admin)
	}
	if conn, err := net.Dial("tcp", old); err == nil {
		conn.Close()
		t.Error("the previous admin address is still open")
	}
}

// An open request needs a new connection to another published port, which the next proxy accepts.
func TestChainedPortsFailNoRequest(t *testing.T) {
	t.Parallel()
	h := newHost(t, "n1", nil)
	h.configure("publish: {allow: [127.0.0.2]}")
	back := h.start().startWeb("n1", "")
	front := h.publishWeb("front", "n1", strings.Replace(machine.Addr(), "127.0.0.1", "127.0.0.2", 1), "")
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	var requests atomic.Int64
	for range 4 {
		clients.Go(func() {
			for ctx.Err() == nil && !t.Failed() {
				front.expect("/via?"+back.published, back.identity)
				requests.Add(1)
			}
		})
	}
	awaitRequests := func() {
		want := requests.Load() + 10
		await.True(t, "more requests", func() bool { return requests.Load() >= want || t.Failed() })
	}
	awaitRequests()
	for range 3 {
		h.CLI("nodes", "restart", "n1")
		awaitRequests()
	}
}

func TestRestartAsPID1(t *testing.T) {
	t.Parallel()
	unshare := []string{"unshare", "--pid", "--mount-proc", "--kill-child"}
	if err := exec.Command(unshare[0], append(unshare[1:], "true")...).Run(); err != nil {
		t.Skip("needs unshare and the privilege to create a PID namespace: ", err)
	}
	h := newHost(t, "n1", nil).start(unshare...)
	w := h.startWeb("n1", "")
	for range 2 {
		h.CLI("nodes", "restart", "n1")
		w.unchanged()
	}
	guardian := childrenNamed(children(h.pid())[0], proxyName, false)[0]
	h.Must(syscall.Kill(guardian, syscall.SIGKILL))
	h.awaitLog("guardian restarted")
	await.True(t, "the command is replaced", func() bool { id, err := w.try("/"); return err == nil && id != w.identity })
	await.True(t, "the orphans are reaped", func() bool { return len(children(children(h.pid())[0])) == 2 })
}

func children(pid int) (pids []int) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, file := range files {
		text, _ := os.ReadFile(file)
		for field := range strings.FieldsSeq(string(text)) {
			child, _ := strconv.Atoi(field)
			pids = append(pids, child)
		}
	}
	return pids
}

func TestRestartKeepsCgroups(t *testing.T) {
	t.Parallel()
	root := machine.TempCgroup(t)
	h := newHost(t, "n1", nil)
	h.configure("exec: {cgroup: %q}", root)
	limits := ""
	if controllers, _ := os.ReadFile(root + "/cgroup.controllers"); strings.Contains(string(controllers), "pids") {
		limits = "limits: {pids: 100}"
	}
	w := h.start().startWeb("n1", limits)
	before, err := os.ReadFile("/proc/" + strings.Fields(w.identity)[0] + "/cgroup")
	h.Must(err)
	h.CLI("nodes", "restart", "n1")
	w.unchanged()
	if after, _ := os.ReadFile("/proc/" + strings.Fields(w.identity)[0] + "/cgroup"); string(after) != string(before) || !strings.Contains(string(after), filepath.Base(root)) {
		t.Errorf("the command was in\n%sand is in\n%s", before, after)
	}
	h.cluster.Terminate("n1")
	if left, _ := filepath.Glob(root + "/supnode-*"); len(left) > 0 {
		t.Errorf("the node left the cgroups %v", left)
	}
}

func TestBesideStopsAndRunsAgain(t *testing.T) {
	t.Parallel()
	h := newHost(t, "n1", nil)
	h.install(machine.Program(t, "test/program/greeter"))
	h.start("env", "GREETER_TASK=1").awaitLog("task started")
	h.CLI("nodes", "restart", "n1")
	await.Nil(t, "the task's second run", func() error {
		if events := regexp.MustCompile(`task \w+`).FindAllString(h.cluster.NodeLog("n1"), -1); strings.Join(events, ", ") != "task started, task stopped, task started" {
			return fmt.Errorf("got %q", events)
		}
		return nil
	})
}

func TestOtherChildProcessesAreReaped(t *testing.T) {
	t.Parallel()
	h := newHost(t, "n1", nil)
	h.start("sh", "-c", `sleep 600 & echo $! > "$0"; exec "$@"`, h.Path("stray"))
	stray, err := strconv.Atoi(strings.TrimSpace(h.Read("stray")))
	h.Must(err)
	kill := sync.OnceValue(func() error { return syscall.Kill(stray, syscall.SIGKILL) })
	defer kill()
	h.CLI("nodes", "restart", "n1")
	h.Must(kill())
	await.True(t, "the child is reaped", func() bool { return !slices.Contains(children(h.pid()), stray) })
}

func TestServiceManagerSeesAReload(t *testing.T) {
	t.Parallel()
	h := newHost(t, "n1", nil)
	name := fmt.Sprint("@supnode-test-", h.RPC)
	manager, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Net: "unixgram", Name: name})
	h.Must(err)
	defer manager.Close()
	states := make(chan string, 100)
	go func() {
		defer close(states)
		buffer := make([]byte, 1024)
		for n, err := manager.Read(buffer); err == nil; n, err = manager.Read(buffer) {
			states <- string(buffer[:n])
		}
	}()
	untilReady := func() (all string) {
		for !strings.Contains(all, "READY=1") {
			select {
			case state := <-states:
				all += state + "\n"
			case <-time.After(await.Timeout):
				t.Fatalf("the node is not ready after\n%s", all)
			}
		}
		return all
	}
	h.start("env", "NOTIFY_SOCKET="+name, "FDSTORE=1")
	untilReady()
	h.CLI("nodes", "restart", "n1")
	if got := untilReady(); !strings.HasPrefix(got, "RELOADING=1") || strings.Contains(got, "FDSTORE") {
		t.Errorf("the restart sent\n%s", got)
	}
}

// footprint is what a restart could leak.
type footprint struct{ descriptors, guardianDescriptors, environment, children int }

func (h *host) footprint() (f footprint, residentKiB int) {
	count := func(pid int) int {
		entries, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
		return len(entries)
	}
	env, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", h.pid()))
	pids := childrenNamed(h.pid(), proxyName, false)
	for _, pid := range []int{h.pid(), pids[0]} {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		_, rest, _ := strings.Cut(string(status), "RssAnon:")
		kib, _ := strconv.Atoi(strings.Fields(rest)[0])
		residentKiB += kib
	}
	return footprint{count(h.pid()), count(pids[0]), strings.Count(string(env), "\x00"), len(pids)}, residentKiB
}

func TestTwentyRestartsLeakNothing(t *testing.T) {
	machine.SkipUnlessRelease(t) // single restarts run for every change
	t.Parallel()
	h := newHost(t, "n1", nil).start()
	w := h.startWeb("n1", "")
	h.CLI("run", "idle", "--count", "10", "--", "/bin/sleep", "1000")
	h.CLI("nodes", "restart", "n1")
	first, firstKiB := h.footprint()
	for range 19 {
		h.CLI("nodes", "restart", "n1")
	}
	w.unchanged()
	// One leak per restart would add 19 descriptors. Log files and connections come and go.
	const onDemand = 10
	await.Nil(t, "the footprint of the first restart", func() error {
		last, lastKiB := h.footprint()
		if last.descriptors > first.descriptors+onDemand || last.guardianDescriptors > first.guardianDescriptors+onDemand ||
			last.environment != first.environment || last.children != 1 || len(h.proxies()) != 1 || lastKiB > 2*firstKiB {
			return fmt.Errorf("%+v and %d KiB, but at first %+v and %d KiB", last, lastKiB, first, firstKiB)
		}
		t.Logf("from %+v and %d KiB to %+v and %d KiB", first, firstKiB, last, lastKiB)
		return nil
	})
	h.CLI("run", "fds", "--wait", "--", "/bin/sh", "-c", "[ $(ls /proc/self/fd | wc -l) -le 4 ]")
}
