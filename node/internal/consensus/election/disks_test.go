package election

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestL6TransferNeedsWritesThatFitTheLease(t *testing.T) {
	const limit = 300 * time.Millisecond
	for writes, want := range map[[2]time.Duration]bool{{limit, time.Hour}: true, {2 * limit, limit}: true, {limit + 1, limit + 1}: false} {
		synctest.Test(t, func(t *testing.T) {
			left := writes[:]
			err := timeWrite(t.Context(), limit, func(context.Context) error {
				time.Sleep(left[0])
				left = left[1:]
				return nil
			})
			if (err == nil) != want {
				t.Errorf("writes of %v: got %v", writes, err)
			}
		})
	}
}

func TestL6TransferNeedsMajorityOfWorkingDisks(t *testing.T) {
	for frozen, want := range map[string]bool{"": true, "b": true, "bc": true, "bcd": false, "a": false, "abcde": false} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			err := awaitMajority(ctx, "a", []raft.ServerID{"a", "b", "c", "d", "e"}, "wrote", func(ctx context.Context, id raft.ServerID) error {
				if strings.Contains(frozen, string(id)) {
					<-ctx.Done()
				}
				return ctx.Err()
			})
			if (err == nil) != want || want && ctx.Err() != nil {
				t.Errorf("frozen disks %q: got %v, timed out: %v", frozen, err, ctx.Err())
			}
		})
	}
}
