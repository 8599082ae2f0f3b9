//go:build integration

package containers

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

func TestMain(m *testing.M) {
	machine.Parallel = 3 // Podman needs much CPU time
	os.Exit(harness.Main(m))
}

const registry, login = harness.Registry, harness.RegistryLogin

// sandbox and hosts add this package's helpers to the types of the harness.
type (
	sandbox struct{ *harness.Sandbox }
	hosts   struct{ *harness.Hosts }
)

// enter runs a test in a sandbox, with more variables. It returns nil outside of the sandbox.
func enter(t testing.TB, env ...string) *sandbox {
	if s := harness.EnterSandboxWith(t, "", env...); s != nil {
		return &sandbox{s}
	}
	return nil
}

func (s *sandbox) startHosts(n int) *hosts { return &hosts{s.StartHosts(harness.Config{Nodes: n})} }

// running returns the children of shop, as a node sees them, if all of them run.
func (h *hosts) running(node string) ([]sup.ChildInfo, error) {
	var list struct{ Children []sup.ChildInfo }
	body, err := harness.Get(h.Node(node).Admin + "/v1/supervisors/shop/children")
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
			out := h.RunOn(name, `podman ps -a --filter label=supnode.child --format '`+name+` {{index .Labels "supnode.child"}} {{.State}}'`)
			got = append(got, strings.FieldsFunc(runningState.ReplaceAllString(out, "running"), func(r rune) bool { return r == '\n' })...)
		}
		slices.Sort(want)
		if slices.Sort(got); !slices.Equal(got, want) {
			return fmt.Errorf("the containers are %q, want %q", got, want)
		}
		if namespaces := h.RunOn("builder", "grep -c ' /run/netns/' /proc/mounts || true"); namespaces != fmt.Sprint(mapped) {
			return fmt.Errorf("%s network namespaces are mounted, want %d", namespaces, mapped)
		}
		return nil
	})
}

// runningState is how Podman 4 says running.
var runningState = regexp.MustCompile(`Up .*`)

var client = http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}
