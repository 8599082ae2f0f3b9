package actor

import (
	"context"
	"fmt"
	"time"
)

// Go runs f beside the handlers, as part of this incarnation: a panic of f, or an error, is its crash, and it has ended only when f
// has returned. ctx ends when the incarnation is to stop; an error that f returns then is none. Terminate is called while f may
// still run, so it can end what does not look at ctx. With ctx f sends messages as any program does; what it found out it tells the
// actor with a cast to c.Self().
//
// A goroutine that is started with go is on its own: its panic ends the whole process, and every child in it.
func (c *Context) Go(f func(ctx context.Context) error) {
	cl := c.cell
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if cl.is(over) {
		return
	}
	cl.extra().beside++
	go cl.runBeside(f)
}

func (c *cell) runBeside(f func(context.Context) error) {
	c.label()
	returned := false
	defer func() {
		if v := recover(); v != nil {
			c.leave(Error, fmt.Sprintf("panic beside its handlers: %s\n%s", clipped(fmt.Sprint(v)), stackOfPanic()))
		} else if !returned {
			c.leave(Error, "its code called runtime.Goexit")
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.more.beside--; c.more.beside == 0 && c.more.alone != nil {
			close(c.more.alone)
			c.more.alone = nil
		}
	}()
	err := f(beside{c})
	returned = true
	if err != nil && !c.ending() {
		c.leave(Error, text(err))
	}
}

// ending reports whether the incarnation was asked to stop, or is to end by itself.
func (c *cell) ending() bool { return phase(c.phase.Load()) >= stopping }

// awaitBeside waits until nothing runs beside the handlers. mu is held, and released meanwhile.
func (c *cell) awaitBeside() {
	for m := c.more; m.beside > 0; {
		if m.alone == nil {
			m.alone = make(chan struct{})
		}
		alone := m.alone
		c.mu.Unlock()
		<-alone
		c.mu.Lock()
	}
}

// beside is the context of what runs beside the handlers. No handler waits for the calls that it makes.
type beside struct{ cell *cell }

type besideKey struct{}

func (b beside) Done() <-chan struct{} { return b.cell.done(false) }

func (b beside) Err() error { return b.cell.ctx.Err() }

func (b beside) Deadline() (time.Time, bool) { return time.Time{}, false }

func (b beside) Value(key any) any {
	if _, ok := key.(besideKey); ok {
		return &b.cell.ctx
	}
	return b.cell.box.labels.Value(key)
}

// From is the Context of the actor whose handler, or whose work beside it, has ctx; nil when it is no actor's.
func From(ctx context.Context) *Context {
	if c, ok := ctx.Value(contextKey{}).(*Context); ok {
		return c
	}
	c, _ := ctx.Value(besideKey{}).(*Context)
	return c
}

// Func makes a function a behavior: it runs as long as the child, and begins when that has started. The child ends as the function
// returns: with reason normal, or with its error. ctx ends when the child is to stop; From(ctx) is its Context. Args are decoded as for New.
func Func[A any](name string, f func(ctx context.Context, args A) error) Behavior {
	mustBehavior(name, f != nil)
	b := New(name, func(c *Context, args A) (A, error) {
		c.After(0, begin.With(struct{}{}))
		return args, nil
	})
	OnCast(b, begin, func(c *Context, args A, _ struct{}) error {
		c.Go(func(ctx context.Context) error {
			err := f(ctx, args)
			if err == nil {
				c.Stop(nil)
			}
			return err
		})
		return nil
	})
	return b
}

var begin = DefineCast[struct{}]("actor.begin")
