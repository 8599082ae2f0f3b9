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

func TestWaitingGivesOnlyTheAdviceOfTheLeader(t *testing.T) {
	s := supervisor.Info{Name: "shop", Queued: 1, Starting: []supervisor.Name{"shop/db", "shop/web"}}
	own := supervisor.Wait{Child: "shop/web", Reason: "shop/web is starting", Remedy: "run it"}
	queued := own
	queued.Queued = true
	for w, want := range map[supervisor.Wait]string{
		{}:             "",
		{Queued: true}: "waiting: shop is busy with an earlier request",
		own:            "waiting: shop/web is starting",
		queued:         "waiting: shop/web is starting for an earlier request; to interrupt it and go ahead, run it",
		{Queued: true, Reason: "shop/db is starting, shop/web is starting"}: "waiting: shop/db is starting, shop/web is starting for an earlier request",
	} {
		if got := waiting(s, w); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
