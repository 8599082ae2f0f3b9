package actor

import (
	"context"
	"fmt"
	"time"
)

// passivateRetry is the minimum interval between passivation requests of one incarnation.
const passivateRetry = time.Second

// firstMessageWait is the minimum idle time of an incarnation that has handled no message. The
// sender that activated it may be slower than the idle timeout, and would activate it forever.
const firstMessageWait = time.Second

// PassivateAfter stops the actor gracefully once it has been idle for d. The child becomes passive:
// it keeps its spec, names and checkpoint but uses no node, and the next call or cast starts it
// again. Call PassivateAfter in init, and save the state with [Context.Checkpoint] in handlers or
// in Terminate. A later call replaces the timeout, and a d of zero or less disables it. Until its
// first message, an incarnation stays for at least a second.
//
// The actor is idle while it handles no messages and has no deferred replies, event subscriptions,
// pending [Context.After] timers or goroutines started with Go. A tick of [Context.Every] is a message,
// so an interval of d or less prevents passivation. Timers with a longer interval, and monitors, end
// with the incarnation. Alarms reactivate the actor.
//
// The supervisor's strategy must be one_for_one or simple_one_for_one.
// PassivateAfter has no effect on a scheduled child, whose run ends with [Context.Stop].
func (c *Context) PassivateAfter(d time.Duration) {
	cl := c.cell
	cl.mu.Lock()
	defer cl.mu.Unlock()
	m := cl.extra()
	if cl.ending() || m.scheduledAt != nil {
		return
	}
	asked := m.idle != nil && m.idle.asked
	m.idle.stop()
	m.idle = nil
	if d > 0 && cl.slot.sys.o.Passivate != nil {
		m.idle = &idleTimer{cell: cl, timeout: d, since: time.Now(), unused: cl.is(starting), asked: asked}
		m.idle.timer = time.AfterFunc(d, m.idle.fire)
	}
}

// idleTimer requests passivation. Its fields are guarded by cell.mu.
type idleTimer struct {
	cell    *cell
	timeout time.Duration
	since   time.Time // when the mailbox last became empty
	timer   *time.Timer
	warned  bool
	asked   bool // the cluster may be about to passivate the child
	unused  bool // set in init, until the first message
}

func (t *idleTimer) stop() {
	if t != nil {
		t.timer.Stop()
	}
}

// restart begins a new idle period. handled reports whether it follows a message.
func (t *idleTimer) restart(handled bool) {
	t.since = time.Now()
	if t.unused && handled {
		t.unused = false
		t.timer.Reset(t.timeout)
	}
}

func (t *idleTimer) fire() {
	c := t.cell
	c.mu.Lock()
	defer c.mu.Unlock()
	m := c.more
	if c.ending() || m == nil || m.idle != t {
		return
	}
	if c.busy || m.background > 0 || len(m.deferred) > 0 || len(m.pendingTimers()) > 0 {
		t.timer.Reset(max(t.timeout, timerRetry))
		return
	}
	if left := t.timeout - time.Since(t.since); left > 0 {
		t.timer.Reset(left)
		return
	}
	if t.unused && time.Since(t.since) < firstMessageWait {
		t.timer.Reset(firstMessageWait - time.Since(t.since))
		return
	}
	// The cluster answers with an ordinary graceful stop, so messages that arrive meanwhile are
	// still handled. It ignores the request while the supervisor is busy.
	warned := t.warned
	t.asked = true
	c.mu.Unlock()
	stays, err := t.ask(backgroundContext{c, stopping})
	if err != nil && !warned && !c.ending() {
		c.ctx.Logger().Warn("passivation failed; will retry", "error", err)
	}
	c.mu.Lock()
	t.warned, t.asked = err != nil, !stays
	if !stays && !c.ending() {
		t.timer.Reset(max(t.timeout, passivateRetry))
	}
}

// ask requests passivation, unless the actor is an entity that is not a key, and stays running.
func (t *idleTimer) ask(ctx context.Context) (stays bool, err error) {
	c := t.cell
	if c.isEntity {
		if isKey, err := c.isKey(ctx); !isKey {
			return err == nil, err
		}
	}
	return false, c.slot.sys.o.Passivate(ctx, c.slot.key, c.inc)
}

// pendingTimers returns the timers set with After that have not been handled. mu is held.
func (m *cellExtra) pendingTimers() (timers []*timer) {
	for o := range m.owned {
		if x, ok := o.(*timer); ok && x.every == 0 && x.message.def != alarmDue.def {
			timers = append(timers, x)
		}
	}
	return timers
}

// rescueTimers turns timers into alarms if they were set after passivation had been requested, by a
// message that arrived just too late to prevent it.
func (c *cell) rescueTimers() {
	var changes []AlarmChange
	c.mu.Lock()
	if m := c.more; m.idle != nil && m.idle.asked && m.exit.Reason == Shutdown {
		for i, x := range m.pendingTimers() {
			changes = append(changes, SetAlarm(fmt.Sprintf("actor.after.%d.%d", c.inc, i), x.next, x.message))
		}
	}
	c.mu.Unlock()
	if len(changes) == 0 {
		return
	}
	if err := c.changeAlarms(changes...); err != nil {
		c.ctx.Logger().Warn("timers were lost in passivation", "timers", len(changes), "error", err)
	}
}
