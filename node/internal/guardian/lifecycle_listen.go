//go:build linux

package guardian

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	sup "github.com/supnode/supnode/supervisor"
)

// A program may migrate its database before it listens, and must not be killed halfway. The limit of its readiness
// condition therefore begins at its first connection (lease.Spawn.ReadyFrom). A restart in place forgets that moment,
// and so can only lengthen the limit.

// listenCheckInterval is the time between two attempts to connect.
const listenCheckInterval = time.Second

// watchFirstConnection tries the ports of a starting command, once per interval, until one accepts a connection.
func (r *Runner) watchFirstConnection(t *task) {
	if !t.starting() || t.launching() || t.isEnding() || !t.awaitsFirstConnection() || r.loop.freezing {
		return
	}
	now := boottime.Now()
	if now < t.start.nextListenCheck {
		return
	}
	isFirstCall := t.start.nextListenCheck == 0 // most commands are ready before the first attempt
	t.start.nextListenCheck = now + int64(listenCheckInterval)
	r.wakeAt(t, &t.start.listenTimer, t.start.nextListenCheck)
	if isFirstCall {
		return
	}
	began := t.start.deadline - t.spawn.InitTimeout
	for _, port := range t.spawn.ReadyFrom {
		probe := r.networkProbe(t, sup.Liveness{TCP: portProbe(t.program.port(port)).TCP})
		ctx, cancel := context.WithTimeout(r.probeContext(t), listenCheckInterval)
		r.work.Go(func() {
			defer cancel()
			if probe(ctx) == nil && t.start.listenedAfter.CompareAndSwap(0, max(boottime.Now()-began, 1)) {
				r.revisit(t) // the deadline has moved
			}
		})
	}
}

// errorsExceedLimit returns the cause with which a start fails because its probe keeps answering 500, or "". Unlike
// 502 and 503, that status does not mean that the program is still getting ready.
func (t *task) errorsExceedLimit() string {
	limit := t.spawn.ErrorTimeout
	if limit == 0 || !t.starting() {
		return ""
	}
	if since := t.probes.schedule.errorsSince; since == 0 || boottime.Now()-since < limit {
		return ""
	}
	return fmt.Sprintf("answered its readiness probe with status %d for %s (set init_timeout if it needs longer)",
		http.StatusInternalServerError, time.Duration(limit))
}
