package nemesis

import (
	"strings"
	"testing"
)

func TestFaultDefinitionsAreComplete(t *testing.T) {
	seen := make(map[string]bool)
	for _, f := range All() {
		if f.Name == "" || f.Hit == nil || seen[f.Name] {
			t.Errorf("fault %q is incomplete or duplicated", f.Name)
		}
		seen[f.Name] = true
		if got := Named(f.Name); got.Name != f.Name {
			t.Errorf("Named(%q) is %q", f.Name, got.Name)
		}
		if f.Pause && !f.Takeover {
			t.Errorf("%s: a stale write requires a failover", f)
		}
	}
	for _, need := range []string{
		"kill-follower", "kill-leader", "kill-leader-and-successor", "kill-all", "kill-guardian-any", "term-leader", "term-follower", "drain-leader", "drain-follower",
		"pause-follower", "pause-leader", "pause-both-follower", "pause-both-leader", "isolate-follower", "isolate-leader",
		"mute-follower", "mute-leader", "deafen-follower", "deafen-leader",
	} {
		if !seen[need] {
			t.Errorf("no fault %s", need)
		}
	}
}

func TestUnknownFaultIsNamed(t *testing.T) {
	defer func() {
		if text, _ := recover().(string); !strings.Contains(text, "earthquake") || !strings.Contains(text, "kill-leader") {
			t.Errorf("got %q", text)
		}
	}()
	Named("earthquake")
}
