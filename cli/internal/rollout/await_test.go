package rollout

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/supervisor"
)

func slowRollout(elapsed time.Duration) supervisor.Info {
	return supervisor.Info{
		Name: "shop", Health: &supervisor.Health{}, Rollout: &supervisor.RolloutInfo{Status: supervisor.RolloutRunning},
		SlowStarts: []supervisor.SlowStart{{
			Supervisor: "shop", Child: "web", Reason: "waiting for it to listen on port 80", LastProbe: "refused\x1b[2J",
			Elapsed: supervisor.Of(elapsed), Left: supervisor.Of(time.Hour - elapsed), Overdue: elapsed >= 2*time.Minute,
		}},
	}
}

func wantWords(t *testing.T, text string, words ...string) {
	t.Helper()
	for _, word := range words {
		if !strings.Contains(text, word) || strings.Contains(text, "\x1b") {
			t.Errorf("got %q, want printable text with %q", text, word)
		}
	}
}

func TestProgressExplainsASlowStart(t *testing.T) {
	text, _ := NotReady(slowRollout(30 * time.Second))
	wantWords(t, text, "port 80", "last probe: refused", "59m30s left", "supnode sup cancel shop")
}

func TestWaitEndsOnlyForAnOverdueStartThatItHasWatched(t *testing.T) {
	for firstSeen, endsAt := range map[time.Duration]time.Duration{30 * time.Second: 2 * time.Minute, 5 * time.Minute: 6 * time.Minute} {
		watch := startWatch{}
		for elapsed := firstSeen; elapsed < endsAt; elapsed += 30 * time.Second {
			if err := watch.overdue(slowRollout(elapsed)); err != nil {
				t.Errorf("first seen after %s: %v", firstSeen, err)
			}
		}
		wantWords(t, fmt.Sprint(watch.overdue(slowRollout(endsAt))), "port 80", "start continues", "supnode wait shop", "init_timeout")
	}
}
