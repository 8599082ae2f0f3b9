package cli

import (
	"encoding/json"
	"regexp"
	"testing"

	"github.com/supnode/supnode/supervisor"
)

func TestMemoryWarnings(t *testing.T) {
	node := func(name supervisor.NodeName, status string, reserved, capacity int64) supervisor.NodeInfo {
		return supervisor.NodeInfo{Name: name, Status: status, Memory: &supervisor.NodeMemory{ReservedBytes: reserved << 30, CapacityBytes: capacity << 30}}
	}
	for _, tc := range []struct {
		want  string
		nodes []supervisor.NodeInfo
	}{
		{"", []supervisor.NodeInfo{node("n1", "up", 2, 4), node("n2", "up", 2, 4), {Name: "actors"}}},
		{"", []supervisor.NodeInfo{node("alone", "up", 2, 4)}},
		{"the cluster cannot absorb the loss of n2", []supervisor.NodeInfo{node("n1", "up", 2, 4), node("n2", "up", 3, 8)}},
		{"the cluster cannot absorb the loss of n1", []supervisor.NodeInfo{node("n1", "up", 3, 4), node("n2", "up", 2, 4), node("n3", "down", 0, 4)}},
		{"n1 is overcommitted", []supervisor.NodeInfo{node("n1", "up", 5, 4), node("n2", "up", 0, 8), node("n3", "up", 0, 8)}},
	} {
		nodes, _ := json.Marshal(map[string]any{"nodes": tc.nodes})
		_, addr := fakeNode(t, map[string]string{"GET /v1/status": `200 {"leader": "n1"}`, "GET /v1/nodes": "200 " + string(nodes)})
		_, out, _ := run(t, "status"+addr, "")
		if got := regexp.MustCompile(`the cluster cannot[^:]*|\w+ is overcommitted`).FindString(out); got != tc.want {
			t.Errorf("got %q, want %q", got, tc.want)
		}
	}
}
