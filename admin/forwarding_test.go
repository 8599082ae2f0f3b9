//go:build integration

package admin

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/testenv/testcluster"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
)

// Two clusters get the same requests, one at its leader and one through a follower.
func TestEveryOperationHasTheSameOutcomeThroughAFollower(t *testing.T) {
	t.Parallel()
	table, err := os.ReadFile("testdata/forwarding.txt")
	if err != nil {
		t.Fatal(err)
	}
	roles := map[string]func(*testcluster.Cluster) sup.NodeName{
		"leader": (*testcluster.Cluster).Leader, "follower": (*testcluster.Cluster).Follower,
	}
	for role, choose := range roles {
		t.Run(role, func(t *testing.T) {
			c, apis := startWithAPIs(t)
			unsent := maps.Clone(apis["n1"].api.routes)
			for row := range strings.Lines(string(table)) {
				want, line, _ := strings.Cut(strings.TrimSpace(row), " ")
				if want == "" || want == "#" {
					continue
				}
				m := request.FindStringSubmatch(line)
				r, f := httptest.NewRequest(m[1], m[2], nil), apis[choose(c)]
				_, pattern := f.handler.(*gate).mux.Handler(r)
				delete(unsent, pattern)
				query := r.URL.Query()
				query.Set("timeout", "1m")
				w := f.ask(r.Method, r.URL.Path+"?"+query.Encode(), m[3], headersFor(pattern, m[3])...)
				if got := outcomeOf(w); got != want {
					t.Errorf("%s: got %s, want %s: %.300s", line, got, want, w.Body)
				}
			}
			for pattern := range unsent {
				t.Errorf("testdata/forwarding.txt lacks %s", pattern)
			}
		})
	}
}

// startWithAPIs starts three servers and returns the API of each.
func startWithAPIs(t *testing.T) (*testcluster.Cluster, map[sup.NodeName]*testAPI) {
	uploads, volumes := t.TempDir(), t.TempDir()
	c := newCluster(t, 3, 0, func(cfg *node.Config) {
		commands(cfg)
		cfg.Behaviors, cfg.Exec.Uploads, cfg.Exec.Volumes = tills(), uploads, volumes
	})
	c.Join(c.Names()...)
	apis := map[sup.NodeName]*testAPI{}
	for _, name := range c.Names() {
		a, g, err := newAPI(memberOf(c.Node(name)), Options{})
		if err != nil {
			t.Fatal(err)
		}
		apis[name] = &testAPI{t: t, handler: g, api: a}
		apis[name].untilReady()
	}
	apis["n1"].untilAllUp(3)
	return c, apis
}

// outcomeOf returns the code of a problem, or else the status.
func outcomeOf(w *httptest.ResponseRecorder) string {
	var p sup.Problem
	_ = json.Unmarshal(w.Body.Bytes(), &p) // other answers have no code
	return cmp.Or(string(p.Code), strconv.Itoa(w.Code))
}
