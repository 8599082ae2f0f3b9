package containers

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
)

// steadyLease does not expire on a busy machine.
const steadyLease = 20 * time.Second

// hosts is a cluster in which every node has its own Podman storage.
type hosts struct {
	*sandbox
	*cluster.Cluster
}

func (s *sandbox) startHosts(n int, ttl time.Duration) *hosts {
	s.write("volumes/trace/.keep", "")
	s.write("cluster/.keep", "")
	_, measured := s.TB.(*testing.B) // link proxies would add a hop
	c, err := cluster.New(cluster.Config{
		Binary: os.Getenv(envBinary), Dir: s.path("cluster"), Nodes: n, Uploads: true, Volumes: true, Proxied: n > 1 && !measured, FastFailover: "off",
		Timing: history.Timing{H: ttl / 10, TTL: ttl}, ShutdownTimeout: time.Minute, Allow: s.allow,
	})
	s.must(err)
	h := &hosts{s, c}
	s.Cleanup(func() {
		for _, name := range c.Names() {
			if s.Failed() {
				s.Logf("%s:\n%s", name, c.Node(name).Tail(60))
			}
		}
		s.must(c.Close())
	})
	for _, name := range c.Names() {
		text, err := os.ReadFile(c.Node(name).File)
		s.must(err)
		if s.config != nil {
			text = append(text, s.config(name)...)
		}
		exec := fmt.Sprintf("exec:\n  cgroup: \"off\"\n  containers: {images: [\"*/shop/*\", uploaded], volumes: [/usr, %q]}\n", s.path("volumes/**"))
		s.must(os.WriteFile(c.Node(name).File, []byte(strings.Replace(string(text), "exec:\n", exec, 1)), 0o600))
		h.start(name)
	}
	h.awaitReady()
	return h
}

func (h *hosts) start(name string) {
	h.useStorage(name)
	h.must(h.Node(name).Start())
}

func (h *hosts) awaitReady() {
	ctx, cancel := context.WithTimeout(h.Context(), await.Patience)
	defer cancel()
	h.must(h.Ready(ctx))
}

// tryCLI runs a script in which the function supnode talks to a node.
func (h *hosts) tryCLI(node, script string) (string, error) {
	return h.try("builder", fmt.Sprintf("export SUPNODE_CONFIG_DIR=$PWD SUPNODE_ADDR=%s\nsupnode() { $%s \"$@\"; }\n%s", h.Node(node).Admin, envBinary, script))
}

func (h *hosts) cli(script string) string {
	h.Helper()
	out, err := h.tryCLI("n1", script)
	if h.Logf("%s\n%s", script, out); err != nil {
		h.Fatal(err)
	}
	return out
}

// refuses expects a script to fail with the given words.
func (h *hosts) refuses(script string, words ...string) {
	h.Helper()
	out, err := h.tryCLI("n1", script)
	if h.Logf("%s\n%s", script, out); err == nil {
		h.Errorf("%s succeeded", script)
	}
	h.contains(out, words...)
}

// awaitOutput repeats a script until it prints the given words.
func (h *hosts) awaitOutput(script string, words ...string) {
	h.Helper()
	await.Nil(h.TB, script, func() error {
		out, _ := h.tryCLI("n1", script)
		return lacks(out, words...)
	})
}

// running returns the children of shop, as a node sees them, if all of them run.
func (h *hosts) running(node string) ([]sup.ChildInfo, error) {
	var list struct{ Children []sup.ChildInfo }
	body, err := get(h.Node(node).Admin + "/v1/supervisors/shop/children")
	if err == nil {
		err = json.Unmarshal([]byte(body), &list)
	}
	if err == nil && slices.ContainsFunc(list.Children, func(c sup.ChildInfo) bool { return c.Status != sup.StatusRunning }) {
		err = fmt.Errorf("not all children run: %s", body)
	}
	return list.Children, err
}

// awaitClean waits until Podman has a container and a port mapping for each running child of shop, and
// nothing else.
func (h *hosts) awaitClean() {
	h.Helper()
	await.Nil(h.TB, "Podman to list only live containers", func() error {
		children, err := h.running("n1")
		if err != nil {
			return err
		}
		var want, got []string
		mapped := 0
		for _, c := range children {
			want = append(want, fmt.Sprintf("%s shop/%s running", c.Node, c.ID))
			mapped += strings.Count(string(c.Args[0]), "container_port")
		}
		for _, name := range h.Names() {
			out := h.run(name, `podman ps -a --filter label=supnode.child --format '`+name+` {{index .Labels "supnode.child"}} {{.State}}'`)
			got = append(got, strings.FieldsFunc(runningState.ReplaceAllString(out, "running"), func(r rune) bool { return r == '\n' })...)
		}
		slices.Sort(want)
		if slices.Sort(got); !slices.Equal(got, want) {
			return fmt.Errorf("the containers are %q, want %q", got, want)
		}
		if namespaces := h.run("builder", "grep -c ' /run/netns/' /proc/mounts || true"); namespaces != fmt.Sprint(mapped) {
			return fmt.Errorf("%s network namespaces are mounted, want %d", namespaces, mapped)
		}
		if rules := h.run("builder", "iptables -t nat -S | grep -- '-j DNAT' || true"); strings.Count(rules, "--to-destination") > mapped {
			return fmt.Errorf("want %d port mappings:\n%s", mapped, rules)
		}
		return nil
	})
}

// runningState is how Podman 4 says running.
var runningState = regexp.MustCompile(`Up .*`)

var client = http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}

func get(addr string) (string, error) {
	res, err := client.Get("http://" + addr)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err == nil && res.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", res.Status, body)
	}
	return string(body), err
}
