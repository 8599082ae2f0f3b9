package actor

// deferredReply is a call whose handler returned without replying.
type deferredReply struct {
	cell    *cell
	call    *call  // nil if already completed
	wait    uint64 // call.state when it was deferred
	form    form
	typ     string
	callers *chain
}

// Later defers the reply to the current call. If the handler returns an error, that is the answer. Otherwise
// the caller waits until answer is called, from another handler or from [Context.Go]. Only the first
// answer counts. Without one the call times out, or fails with ErrOutcomeUnknown when the
// incarnation exits. Later panics outside a call handler.
//
//	actor.OnCall(b, Fetch, func(c *actor.Context, s *state, url string) (Page, error) {
//		answer := actor.Later[Page](c)
//		c.Go(func(ctx context.Context) error { answer(download(ctx, url)); return nil })
//		return Page{}, nil
//	})
func Later[R any](c *Context) (answer func(R, error)) {
	l := c.cell.postpone()
	return func(r R, err error) { l.answer(r, err) }
}

// postpone detaches the current call from its handler.
func (c *cell) postpone() *deferredReply {
	k := c.serving.Swap(nil)
	if k == nil {
		if c.ending() {
			return &deferredReply{cell: c} // a kill already failed the call
		}
		panic("actor: Later must be called from a call handler, at most once per call")
	}
	l := &deferredReply{cell: c, call: k, wait: k.state.Load(), form: k.form, typ: k.typ, callers: c.waiting.Load()}
	c.mu.Lock()
	defer c.mu.Unlock()
	m := c.extra()
	if m.deferred == nil {
		m.deferred = map[*deferredReply]struct{}{}
	}
	m.deferred[l], m.deferring = struct{}{}, l
	return l
}

// failDeferring answers with the error of its handler a call that was deferred. wait is its state when it began.
func (c *cell) failDeferring(k *call, wait uint64, err error) {
	var l *deferredReply
	c.mu.Lock()
	if c.more != nil {
		l, c.more.deferring = c.more.deferring, nil
	}
	c.mu.Unlock()
	if l != nil && l.call == k && l.wait>>stateBits == wait>>stateBits {
		l.answer(nil, err)
	}
}

func (l *deferredReply) answer(reply any, err error) {
	if l.call != nil {
		l.send(l.cell.outgoing(l.form, l.typ, reply, err))
	}
}

// send completes the call with the result of cell.outgoing.
func (l *deferredReply) send(reply any, err error) {
	if l.call == nil {
		return
	}
	c := l.cell
	c.waiting.CompareAndSwap(l.callers, nil) // the handler may still be running
	c.mu.Lock()
	delete(c.more.deferred, l)
	c.resumeDrain()
	c.mu.Unlock()
	if open := c.slot.sys.o.Open; open != nil && !open() { // A2
		reply, err = nil, ErrOutcomeUnknown
	}
	l.call.answerWait(l.wait, reply, err)
}

// failDeferred fails all deferred calls. mu is held.
func (m *cellExtra) failDeferred() {
	for l := range m.deferred {
		l.call.answerWait(l.wait, nil, ErrOutcomeUnknown)
	}
	m.deferred = nil
}
