// Package lifetime tells the components of a node when it shuts down, and lets them shut it down
// after a fatal error.
package lifetime

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/internal/poll"
	sup "github.com/supnode/supnode/supervisor"
)

// Lifetime is the shutdown state of one node. It is safe for concurrent use.
type Lifetime struct {
	node      sup.NodeName
	log       hclog.Logger
	closing   chan struct{}
	closeOnce sync.Once
	failure   atomic.Pointer[error]
}

// New returns the Lifetime of a running node.
func New(node sup.NodeName, log hclog.Logger) *Lifetime {
	return &Lifetime{node: node, log: log, closing: make(chan struct{})}
}

// Closing returns a channel that is closed when shutdown begins.
func (l *Lifetime) Closing() <-chan struct{} { return l.closing }

// Stop begins the shutdown.
func (l *Lifetime) Stop() { l.closeOnce.Do(func() { close(l.closing) }) }

// Fatal begins the shutdown because of an unrecoverable error, such as a failed disk write.
func (l *Lifetime) Fatal(err error) {
	if l.failure.CompareAndSwap(nil, &err) {
		l.log.Error("fatal error; shutting down", "error", err)
	}
	l.Stop()
}

// Failure returns the first error passed to Fatal, or nil.
func (l *Lifetime) Failure() error {
	if p := l.failure.Load(); p != nil {
		return *p
	}
	return nil
}

// IsClosing reports whether shutdown has begun.
func (l *Lifetime) IsClosing() bool {
	return poll.IsClosed(l.closing)
}

// ClosingErr returns the error for requests that the shutdown interrupts. It gives the cause of a failure,
// because a program without a logger has no other way to learn it.
func (l *Lifetime) ClosingErr() error {
	p := sup.ShuttingDown(l.node)
	if err := l.Failure(); err != nil {
		p.Detail += ": " + err.Error()
	}
	return p
}

// WithFailure adds the cause to an error that a failure of the node may have brought about.
func (l *Lifetime) WithFailure(err error) error {
	if cause := l.Failure(); cause != nil {
		return fmt.Errorf("%w: %s", err, cause)
	}
	return err
}

// Sleep waits for d. It returns an error if ctx is done or shutdown begins first.
func (l *Lifetime) Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-l.closing:
		return l.ClosingErr()
	}
}
