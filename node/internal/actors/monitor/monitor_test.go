package monitor

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/node/internal/lifetime"
)

func TestLongRetryIsLoggedOnce(t *testing.T) {
	for fails, want := range map[time.Duration]int{warnAfter / 2: 0, 10 * warnAfter: 1} {
		synctest.Test(t, func(t *testing.T) {
			var logged strings.Builder
			log := hclog.New(&hclog.LoggerOptions{Output: &logged})
			end := time.Now().Add(fails)
			succeeded := New(nil, lifetime.New("n1", log), nil, log).retry(t.Context(), func() error {
				if time.Now().Before(end) {
					return errors.New("the leader is busy")
				}
				return nil
			})
			if !succeeded || strings.Count(logged.String(), "the leader is busy") != want {
				t.Errorf("after errors for %v, the result is %t, and the log has:\n%s", fails, succeeded, &logged)
			}
		})
	}
}

// A feed fails when its history is compacted, and when its last monitor ends.
func TestFeedThatFailsRarelyIsNotLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged strings.Builder
		log := hclog.New(&hclog.LoggerOptions{Output: &logged})
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Hour)
		defer cancel()
		New(nil, lifetime.New("n1", log), nil, log).retry(ctx, func() error {
			time.Sleep(time.Hour)
			return errors.New("the feed has ended")
		})
		if logged.Len() > 0 {
			t.Errorf("the log has:\n%s", &logged)
		}
	})
}
