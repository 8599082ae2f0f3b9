package backend

import (
	"context"
	"fmt"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// Limits on waiting for events.
const (
	// MaxWait bounds Query.Wait.
	MaxWait = 25 * time.Second
	// MaxWatchers bounds the queries that wait for events on one server. Further ones fail with
	// busy. It does not apply to Node.Follow and other subscriptions.
	MaxWatchers = 128
	// HistoryCheckTimeout bounds OtherHistory.
	HistoryCheckTimeout = 2 * time.Second
)

// NoEvent is above every event ID and still exact as a JSON number.
const NoEvent = 1 << 53

// OtherHistory returns an events_compacted problem if since is beyond the cluster's newest event.
// Such an ID comes from another cluster or from before a restore, and waiting for it would skip
// events. OtherHistory returns nil if no leader is reached.
func OtherHistory(ctx context.Context, cluster interface {
	Read(context.Context, Query) (Answer, error)
}, since uint64) error {
	if since >= NoEvent {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, HistoryCheckTimeout)
	defer cancel()
	now, err := cluster.Read(ctx, Query{Kind: QueryEvents, Since: NoEvent, Limit: 1})
	if err != nil || since <= now.LastEvent {
		return nil
	}
	oldest := int64(1)
	if first, _ := cluster.Read(ctx, Query{Kind: QueryEvents, Limit: 1}); len(first.Events) > 0 {
		oldest = int64(first.Events[0].ID)
	}
	return &sup.Problem{Code: sup.CodeEventsCompacted, Bound: oldest, Detail: fmt.Sprintf(
		"event %d is from another cluster or from before a restore: the newest event is %d; begin at since=%d",
		since, now.LastEvent, oldest-1)}
}
