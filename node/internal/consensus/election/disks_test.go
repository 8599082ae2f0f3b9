package election

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestL6TransferNeedsMajorityOfWorkingDisks(t *testing.T) {
	for frozen, want := range map[string]bool{"": true, "b": true, "bc": true, "bcd": false, "a": false, "abcde": false} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			err := writeMajority(ctx, "a", []raft.ServerID{"a", "b", "c", "d", "e"}, func(ctx context.Context, id raft.ServerID) error {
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
