package agent

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// Connector finds the leader.
type Connector interface {
	// Connect returns an open sync stream to the current leader. ctx bounds the search, not the
	// stream.
	Connect(ctx context.Context) (Conn, error)
}

// Conn is one sync stream. One goroutine sends while another receives; Close may be called from any
// goroutine, more than once, and unblocks both.
type Conn interface {
	Send(lease.FromAgent) error
	Recv() (lease.ToAgent, error)
	Close() error
	Leader() sup.NodeName
}

// The bounds of streams.
const (
	outboxFrames = 256                   // unwritten frames; the stream is closed when they exceed this
	inboxFrames  = 512                   // unhandled frames; the reader blocks when they exceed this
	maxGrants    = 4                     // unhandled grants, which take priority over other frames
	minRetry     = 10 * time.Millisecond // the shortest pause between two searches for the leader
	maxRetry     = 50 * time.Millisecond
)

// streamEvent is a StreamUp, Received or StreamDown, with the link on which it happened.
type streamEvent struct {
	link *link
	ev   Event
}

// link is the driver's side of a stream. serveStream reads from it, and write sends the frames in
// out.
type link struct {
	id   uint64
	conn Conn
	out  chan lease.FromAgent
	done chan struct{}
	once sync.Once
}

// close closes the stream. Its reader reports the disconnect.
func (l *link) close() {
	l.once.Do(func() {
		close(l.done)
		l.conn.Close()
	})
}

// send queues a frame, and closes the stream if it falls behind.
func (l *link) send(f lease.FromAgent) {
	select {
	case l.out <- f:
	default:
		l.close()
	}
}

func (l *link) write() {
	for {
		select {
		case <-l.done:
			return
		case f := <-l.out:
			if l.conn.Send(f) != nil {
				l.close()
				return
			}
		}
	}
}

// maintainStream opens a stream to the leader, and opens another whenever it closes, until ctx ends.
func (d *Driver) maintainStream(ctx context.Context) {
	for id := uint64(1); ctx.Err() == nil; id++ {
		search, cancel := context.WithTimeout(ctx, d.searchTimeout)
		conn, err := d.o.Connector.Connect(search)
		cancel()
		if err != nil {
			d.log.Debug("no leader found", "error", err)
		} else {
			opened := time.Now()
			l := &link{id: id, conn: conn, out: make(chan lease.FromAgent, outboxFrames), done: make(chan struct{})}
			d.serveStream(ctx, l)
			// A pause would delay a failover, so it follows only a stream that failed at once.
			if time.Since(opened) > maxRetry {
				continue
			}
		}
		wait := time.NewTimer(minRetry + rand.N(maxRetry-minRetry))
		select {
		case <-ctx.Done():
		case <-wait.C:
		}
		wait.Stop()
	}
}

// serveStream passes a stream's frames to the state machine until the stream ends.
func (d *Driver) serveStream(ctx context.Context, l *link) {
	defer context.AfterFunc(ctx, l.close)()
	defer l.close()
	if !postEvent(ctx, d.streamEvents, streamEvent{l, StreamUp{Stream: l.id}}) {
		return
	}
	var writer sync.WaitGroup
	writer.Go(l.write)
	for {
		f, err := l.conn.Recv()
		if err != nil {
			d.log.Debug("stream to the leader ended", "leader", l.conn.Leader(), "error", err)
			break
		}
		to := d.streamEvents
		if f.Grant != nil && d.isGrantedSession(f.Grant.Session) {
			to = d.grants
		}
		if !postEvent(ctx, to, streamEvent{l, Received{Stream: l.id, Frame: f}}) {
			break
		}
	}
	l.close()
	writer.Wait()
	postEvent(ctx, d.streamEvents, streamEvent{l, StreamDown{Stream: l.id}})
}

// isGrantedSession reports whether s is the current session and has had its first grant. Only then
// may a grant overtake earlier frames, one of which could be the answer that begins the session.
func (d *Driver) isGrantedSession(s sup.Session) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.status.Session == s && d.status.Deadline != 0
}

func postEvent(ctx context.Context, to chan<- streamEvent, t streamEvent) bool {
	select {
	case to <- t:
		return true
	case <-ctx.Done():
		return false
	}
}
