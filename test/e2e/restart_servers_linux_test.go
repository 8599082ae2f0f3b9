//go:build integration

package e2e

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

// startServers starts n1, n2 and n3 from a program that has the behavior greeter.
func startServers(t *testing.T, lease time.Duration) (hosts []*host) {
	greeter := machine.Program(t, "test/program/greeter")
	c := newRestartCluster(t, 3)
	for _, name := range c.Names() {
		h := hostOf(t, c, name)
		h.install(greeter)
		h.configure("cluster: {lease_ttl: %v}", lease)
		t.Cleanup(h.killAndAwaitGuardian)
		hosts = append(hosts, h)
	}
	c.StartNodes(c.Names()...)
	return hosts
}

// D1: one command lowers the lease to a third. The leader accepts that only once every server reports a
// shorter election timeout.
func TestOneCommandLowersTheLease(t *testing.T) {
	t.Parallel()
	hosts := startServers(t, 30*time.Second)
	h := hosts[0]
	var commands []*web
	for _, on := range hosts {
		commands = append(commands, h.publishWeb("on-"+on.name, on.name, machine.Addr(), ""))
	}
	if out := h.CLI("cluster", "set", "lease_ttl=10s", "--dry-run"); !strings.Contains(out, "would restart n1, n2 and n3") || h.node("n1").Restart != nil {
		t.Errorf("the dry run must only name the servers:\n%s", out)
	}

	out := h.CLI("cluster", "set", "lease_ttl=10s")

	if strings.Count(out, " restarted in ") != 3 || !regexp.MustCompile(`lease_ttl +30s +10s`).MatchString(out) {
		t.Errorf("each server must restart once before the lease changes:\n%s", out)
	}
	for _, w := range commands {
		w.unchanged()
	}
}

func TestThreeServersRestartInTurn(t *testing.T) {
	t.Parallel()
	hosts := startServers(t, 15*time.Second)
	h := hosts[0]
	var commands []*web
	for _, on := range hosts {
		commands = append(commands, h.publishWeb("on-"+on.name, on.name, machine.Addr(), ""))
	}
	h.Write("actors.yaml", fmt.Sprintf(`name: actors
children:
  - {id: pinned, behavior: greeter, args: [{notes: %q}], selector: {node: n2}}
  - {id: movable, behavior: greeter, args: [{notes: %q}]}
`, h.Path("pinned"), h.Path("movable")))
	h.CLI("apply", "actors.yaml")
	leader := hosts[slices.IndexFunc(hosts, func(o *host) bool { return h.node(o.name).Role == "leader" })].name

	out := h.CLI("nodes", "restart", "--all")

	if done := regexp.MustCompile(`(?m)^(n\d) restarted`).FindAllStringSubmatch(out, -1); len(done) != 3 || done[2][1] != leader {
		t.Errorf("the leader %s must restart last:\n%s", leader, out)
	}
	for _, w := range commands {
		w.unchanged()
	}
	h.CLI("wait", "actors")
	if starts := h.Read("pinned"); strings.Count(starts, "n2 ") != 2 {
		t.Errorf("the pinned actor must start once more on its node:\n%s", starts)
	}
	if starts := h.Read("movable"); !regexp.MustCompile(`(?s)n1 .*n[23] |n2 .*n[13] |n3 .*n[12] `).MatchString(starts) {
		t.Errorf("the other actor must move:\n%s", starts)
	}
	if info := h.CLI("sup", "show", "actors", "-o", "json"); !strings.Contains(info, `"total_restarts": 0`) {
		t.Errorf("the moves were counted as crashes:\n%s", info)
	}

	h.Must(hosts[2].Kill())
	await.True(t, "n3 is down", func() bool {
		out, err := h.TryCLI("nodes", "show", "n3")
		return err == nil && strings.Contains(out, "down")
	})
	if out, err := h.TryCLI("nodes", "restart", "--all"); err == nil || !strings.Contains(out, "no quorum") {
		t.Errorf("without n3, the restart must be refused: %v\n%s", err, out)
	}
	commands[0].unchanged()
	commands[1].unchanged()
}

func TestFailedStartIsReportedAsLoss(t *testing.T) {
	t.Parallel()
	server := newHost(t, "n1", nil).start()
	agent := newHost(t, "n2", server).start()
	w := server.startWeb("n2", "")
	// This passes the check, which runs as a child of the node, but exits in place of the node.
	agent.Write("script", fmt.Sprintf("#!/bin/sh\n[ $$ != %d ] && exec %q \"$@\"\n", agent.pid(), harness.Supnode(t)))
	agent.install(agent.Path("script"))
	agent.ExpectExit()

	out, err := server.TryCLI("nodes", "restart", "--all")

	if err == nil || !strings.Contains(out, "the node went down") || !strings.Contains(out, "stopped before restarting n1") {
		t.Errorf("got %v:\n%s", err, out)
	}
	await.True(t, "the agent exits", func() bool { return !agent.Running() })
	agent.install(harness.Supnode(t))
	agent.start()
	await.True(t, "the command is replaced", func() bool { id, err := w.try("/"); return err == nil && id != w.identity })
}
