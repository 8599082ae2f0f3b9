//go:build integration

package containers

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

const replicated = `name: shop
selector: spread
restart_intensity: {exceeded: wait}
children:
  - id: web
    image: ` + registry + `/shop/web:stable
    count: 3
    port: 8000
    %s
    volumes: ["%s:/trace"]
    shared_paths: ["%[2]s"]
    ready: {http: "http://127.0.0.1:${PORT}/", timeout: 30s}
    init_timeout: 2m
    shutdown_timeout: 1m
    update: {min_healthy_time: 0s}
`

// The replicas use the host's network, because the nodes share it: the port mappings that a killed
// node leaves behind would be in the way of the others.
func TestContainersNeverOverlap(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Push("v1", "shop/web:stable", "")
	h := &hosts{s.StartHosts(harness.Config{Timing: harness.Lease(time.Second, machine.Lease)})}
	s.Write("shop.yaml", fmt.Sprintf(replicated, "", s.Path("volumes/trace")))
	h.Run("supnode apply --watch 0 shop.yaml")
	await.Nil(t, "every node to have the image", func() error { // a node may have been down during the apply
		for _, name := range h.Names() {
			if out, err := s.On(name).Try("podman images --quiet | grep ."); err != nil {
				return fmt.Errorf("%s: %w %s", name, err, out)
			}
		}
		return nil
	})
	s.StopRegistry()
	restart := (*cluster.Node).Start
	// The container has its own session, so the node cannot verify this fence (A3). It kills the guardian, or exits.
	stopGuardianAndPartition := func(n *cluster.Node) error {
		n.ExpectExit()
		_, err := n.PauseGuardian()
		h.Net.Isolate(n.Name)
		return err
	}
	rejoin := func(n *cluster.Node) error {
		if err := h.Net.Join(); err != nil || n.Running() {
			return err
		}
		return n.Start()
	}
	for _, fault := range []struct {
		name         string
		inject, heal func(*cluster.Node) error
	}{
		{"kill", (*cluster.Node).Kill, restart},
		{"pause", (*cluster.Node).Pause, (*cluster.Node).Resume},
		{"partition", func(n *cluster.Node) error { h.Net.Isolate(n.Name); return nil }, rejoin},
		{"stop the guardian of, and partition", stopGuardianAndPartition, rejoin},
		{"kill the guardian of", (*cluster.Node).KillGuardian, func(*cluster.Node) error { return nil }},
	} {
		var victim sup.ChildInfo
		h.awaitReplicas("n1", func(c sup.ChildInfo) bool { victim = c; return true })
		node := h.Node(string(victim.Node))
		t.Log(fault.name, node.Name)
		s.Must(fault.inject(node))
		h.awaitReplicas(h.Others(node.Name)[0], func(c sup.ChildInfo) bool { return c.ID != victim.ID || c.Incarnation > victim.Incarnation })
		s.Must(fault.heal(node))
		h.AwaitReady()
	}
	h.awaitClean()
	for i := range 3 {
		h.checkTrace(fmt.Sprint("web.", i+1))
	}
}

// awaitReplicas waits until all replicas run and satisfy ok.
func (h *hosts) awaitReplicas(node string, ok func(sup.ChildInfo) bool) {
	h.Helper()
	await.Nil(h.TB, "the replicas", func() error {
		children, err := h.running(node)
		if err == nil && slices.ContainsFunc(children, func(c sup.ChildInfo) bool { return !ok(c) }) {
			err = fmt.Errorf("got %+v", children)
		}
		return err
	})
}

// checkTrace fails if an incarnation of a child has run after a later one.
func (h *hosts) checkTrace(child string) {
	text, err := os.ReadFile(h.Path("volumes/trace/" + child))
	h.Must(err)
	var tokens []int
	for line := range strings.FieldsSeq(string(text)) {
		n, err := strconv.Atoi(line)
		h.Must(err)
		tokens = append(tokens, n)
	}
	if tokens = slices.Compact(tokens); len(tokens) == 0 || !slices.IsSorted(tokens) {
		h.Errorf("%s ran as the incarnations %v", child, tokens)
	}
}

func TestDeployOfMovedTagFailsNoRequest(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	first := s.Push("v1", "shop/web:stable", "")
	h := s.startHosts(1)
	s.Write("shop.yaml", fmt.Sprintf(replicated, "container_port: 80\n    publish: 8080", s.Path("volumes/trace")))
	h.Run("supnode apply --watch 0 shop.yaml")
	serves := func(version string) {
		t.Helper()
		for _, addr := range []string{"127.0.0.1:8080", "127.0.0.1:8000", "127.0.0.1:8001", "127.0.0.1:8002"} {
			await.Nil(t, addr+" to serve "+version, func() error { body, _ := harness.Get(addr); return harness.Lacks(body, version) })
		}
	}
	serves("v1")
	s.Contains(h.Run("supnode sup export shop | supnode apply --dry-run -"), "none")
	second := s.Push("v2", "shop/web:stable", "")
	s.Contains(h.Run("supnode apply --dry-run shop.yaml"), "restart", "image")

	ctx, cancel := context.WithCancel(t.Context())
	var load sync.WaitGroup
	defer load.Wait()
	defer cancel()
	answers := map[string]int{}
	load.Go(func() {
		for ctx.Err() == nil {
			body, err := harness.Get("127.0.0.1:8080")
			if answers[body]++; err != nil {
				t.Errorf("a request failed: %v", err)
			}
			time.Sleep(2 * time.Millisecond) // leaves the CPU to the rollout
		}
	})
	h.Run("supnode apply --watch 0 shop.yaml")
	cancel()
	if load.Wait(); answers["v1"] == 0 || answers["v2"] == 0 {
		t.Errorf("the load did not span the rollout: %v", answers)
	}
	serves("v2")
	s.Contains(h.Run("supnode sup history shop"), first[:19], second[:19])
	s.Contains(h.Run("supnode ps"), "VERSION", second[:19])
	s.Contains(h.Run("supnode images list"), "shop/web", first[:19], second[:19])

	s.StopRegistry()
	// A restart in place keeps the containers, and the new process can stop them.
	const list = "podman ps -a --quiet | sort"
	h.awaitClean()
	before := s.RunOn("n1", list)
	h.Run("supnode nodes restart n1")
	serves("v2")
	if after := s.RunOn("n1", list); after != before {
		t.Errorf("the containers were\n%s\nand are now\n%s", before, after)
	}
	h.Run("supnode sup rollback --watch 0 shop 1")
	serves("v1")
	// The node removes its own dead containers when it starts, and no others.
	s.RunOn("n1", "podman create --name bystander $(podman images --quiet | head -n 1)")
	s.Must(h.Node("n1").Kill())
	h.Must(h.Node("n1").Start())
	h.AwaitReady()
	serves("v1")
	h.awaitClean()
	h.checkTrace("web.1")
	s.Must(h.Node("n1").Leave(t.Context()))
	if left := s.RunOn("n1", "podman ps -a --format '{{.Names}}'"); left != "bystander" {
		t.Errorf("after the node has left, Podman has %q", left)
	}
}
