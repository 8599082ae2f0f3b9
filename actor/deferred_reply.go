package actor

// later is a call whose handler has returned without its answer.
type later struct {
	cell *cell
	call *call  // nil = it is answered
	wait uint64 // which of the call's waits
	form form
	typ  string
}

// Later lets the handler of a call return before the answer is known: what the handler returns is left out, and the caller waits
// until answer is called, from another handler or from what c.Go runs. Only the first answer counts; should there be none, the
// call ends with its caller's deadline, or with the incarnation (ErrOutcomeUnknown). R is the answer's type. Outside of a call's
// handler Later panics.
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

// postpone takes the call that is being handled from its handler.
func (c *cell) postpone() *later {
	k := c.serving.Swap(nil)
	if k == nil {
		if c.ending() {
			return &later{cell: c} // it was killed, and has answered
		}
		panic("actor: Later outside of the handler of a call, or twice in one")
	}
	l := &later{cell: c, call: k, wait: k.state.Load(), form: k.form, typ: k.typ}
	c.mu.Lock()
	defer c.mu.Unlock()
	m := c.extra()
	if m.later == nil {
		m.later = map[*later]struct{}{}
	}
	m.later[l] = struct{}{}
	return l
}

func (l *later) answer(reply any, err error) {
	if l.call == nil {
		return
	}
	c := l.cell
	c.mu.Lock()
	delete(c.more.later, l)
	c.mu.Unlock()
	reply, err = c.outgoing(l.form, l.typ, reply, err)
	if open := c.slot.sys.o.Open; open != nil && !open() { // A2
		reply, err = nil, ErrOutcomeUnknown
	}
	l.call.answerWait(l.wait, reply, err)
}

// giveUp ends the calls that are not answered. mu is held.
func (m *more) giveUp() {
	for l := range m.later {
		l.call.answerWait(l.wait, nil, ErrOutcomeUnknown)
	}
	m.later = nil
}
