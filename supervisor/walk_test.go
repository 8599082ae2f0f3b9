package supervisor

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func TestWorkers(t *testing.T) {
	var s Spec
	err := json.Unmarshal([]byte(`{"children": [
		{"id": "web", "count": 2, "behavior": "web"},
		{"id": "none", "count": 0, "behavior": "none"},
		{"id": "pool", "supervisor": {"strategy": "simple_one_for_one", "child_template": {"behavior": "made"}}},
		{"id": "idle", "count": 0, "supervisor": {"children": [{"id": "a", "supervisor": {"children": [{"id": "b", "behavior": "deep"}]}}]}},
		{"id": "sub", "supervisor": {"children": [{"id": "db", "behavior": "db"}]}}]}`), &s)
	s, wrong := s.Prepared()
	if err != nil || wrong != nil {
		t.Fatalf("the manifest is invalid: %v, %v", err, wrong)
	}
	for scope, want := range map[WorkerScope]string{
		ListedWorkers:   "top:web=web top:web=web top/sub:db=db",
		DeclaredWorkers: "top:web=web top:web=web top/pool:=made top/sub:db=db top:none=none",
		AllWorkers:      "top:web=web top:web=web top/pool:=made top/sub:db=db top:none=none top:idle=deep",
	} {
		all := strings.Fields(want)
		for limit := 1; limit <= len(all)+1; limit++ { // the runtime panics if a walk continues after break
			var got []string
			for k, c := range s.Workers("top", scope) {
				if got = append(got, fmt.Sprintf("%s:%s=%s", k.Supervisor, k.Child, c.Behavior)); len(got) == limit {
					break
				}
			}
			if want := all[:min(limit, len(all))]; fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("scope %d: got %v, want %v", scope, got, want)
			}
		}
	}
}
