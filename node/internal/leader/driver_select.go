package leader

import (
	"context"
	"fmt"
	"runtime/debug"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// maxSelectors limits running custom selector calls, including those that have timed out.
const maxSelectors = 2 * MaxSelecting

// selectNode calls a custom selector in the background. Selected follows within the time limit
// (S29).
func (d *Driver) selectNode(a Select) {
	select {
	case d.selectorSlots <- struct{}{}:
	default:
		d.goTask(func() {
			d.enqueue(input{
				ev: Selected{
					ID: a.ID, Key: a.Key, Why: fmt.Sprintf("%d calls of custom selectors have not returned",
						maxSelectors),
				},
			})
		})
		return
	}
	called, answer := make(chan struct{}), make(chan Selected, 1)
	go func() { // untracked, so that a hung selector cannot block shutdown
		defer func() { <-d.selectorSlots }()
		close(called)
		answer <- d.callSelector(a)
	}()
	d.goTask(func() {
		<-called // on a busy host, the goroutine may take longer than the limit to start
		limit := sup.SelectorTimeout.Std()
		ctx, cancel := context.WithTimeout(d.termCtx, limit)
		defer cancel()
		var s Selected
		select {
		case s = <-answer:
		case <-ctx.Done():
			select {
			case s = <-answer: // an answer that arrived with the timeout still counts
			default:
				s = Selected{ID: a.ID, Key: a.Key, Why: fmt.Sprintf("it did not answer within %s", limit)}
			}
		}
		d.enqueue(input{ev: s})
	})
}

// callSelector calls a custom selector and converts a panic to a failure.
func (d *Driver) callSelector(a Select) (s Selected) {
	s = Selected{ID: a.ID, Key: a.Key}
	defer func() {
		if v := recover(); v != nil {
			s.Node, s.Why = "", fmt.Sprintf("it panicked: %v", v)
			d.log.Error("custom selector panicked",
				"selector", a.Selector, "child", a.Key.String(), "panic", v, "stack", string(debug.Stack()))
		}
	}()
	f, ok := d.opts.Selectors.Get(a.Selector)
	if !ok {
		s.Why = "it is not registered"
		return s
	}
	began := time.Now()
	n, err := f(a.Nodes, a.Child)
	if took := time.Since(began); took > sup.SelectorTimeout.Std() {
		d.log.Warn("custom selector was slow", "selector", a.Selector, "child", a.Key.String(), "took", took)
	}
	if err != nil {
		s.Why = err.Error()
		return s
	}
	s.Node = n
	return s
}
