package admin

import (
	"context"
	"fmt"
	"net/http"
	"sync"

	"github.com/supnode/supnode/fsm"
)

// killedHeader has one value for each child that a request killed because it did not stop in time.
// It is a header because many operations stop children, and some of them fail or return no body.
const killedHeader = "Supnode-Killed"

// leftoversHeader has one value for each child whose stop killed processes besides the main one.
const leftoversHeader = "Supnode-Leftovers"

// killList collects the kills of a request for its response.
type killList struct {
	mu        sync.Mutex
	kills     []fsm.Kill
	leftovers []fsm.Kill
}

type killListKey struct{}

func noteKills(ctx context.Context, o fsm.Outcome) {
	if list, ok := ctx.Value(killListKey{}).(*killList); ok {
		list.mu.Lock()
		defer list.mu.Unlock()
		list.kills = append(list.kills, o.Kills...)
		list.leftovers = append(list.leftovers, o.Leftovers...)
	}
}

func (l *killList) addTo(h http.Header) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, k := range l.leftovers {
		h.Add(leftoversHeader, fmt.Sprintf("%s: %s", k.Key, k.Cause))
	}
	for _, k := range l.kills {
		h.Add(killedHeader, fmt.Sprintf("%s: %s", k.Key, k.Cause))
	}
}
