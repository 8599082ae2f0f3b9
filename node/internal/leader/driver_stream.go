package leader

import (
	"context"
	"sync"

	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// maxOutbox bounds the frames that wait for a slow agent; its stream is closed when there are more.
	maxOutbox = 512
	// maxGrants bounds the queued grants. Further ones are dropped, because agents keep renewing.
	maxGrants = 4
	// inputTimeout is how long, in ns, a frame that the agent will resend may block its stream. A
	// renewal may be queued behind it.
	inputTimeout = 20e6
)

// Conn is an agent's sync stream. Send has a deadline of its own; Close makes Recv and Send return,
// and may be called more than once.
type Conn interface {
	Recv() (lease.FromAgent, error)
	Send(lease.ToAgent) error
	Close() error
	Peer() sup.NodeName // authenticated peer; empty if unverified
}

// outbox queues frames from the state machine for a stream's writer.
type outbox struct {
	frames chan *lease.ToAgent
	grants chan *lease.ToAgent // sent before frames
	conn   Conn
}

// put queues a frame, or ends a stream that is too slow.
func (o *outbox) put(f lease.ToAgent) {
	select {
	case o.frames <- &f:
	default:
		o.conn.Close()
	}
}

// close ends the stream once the queued frames are sent.
func (o *outbox) close() { close(o.frames) }

// send queues a frame for an agent, and publishes the lease that it grants.
func (d *Driver) send(a Send) {
	out := d.streams[a.Stream]
	if out == nil {
		return
	}
	if a.Frame.Grant != nil {
		d.publishLease(a.Stream)
	}
	if r := a.Frame.Registered; r != nil && r.InUse && r.Refused != "" {
		d.log.Warn("refused a second process with the identity of a node; its data directory is a copy", "reason", r.Refused)
	}
	out.put(a.Frame)
}

// publishLease copies the end of a node's lease from the Machine to where LeaseLeft can read it.
func (d *Driver) publishLease(stream uint64) {
	n, ok := d.machine.NodeOf(stream)
	if !ok {
		return
	}
	if until, ok := d.machine.Lease(n); ok {
		d.mu.Lock()
		d.leases[n] = until
		d.mu.Unlock()
	}
}

// sendGrants sends the grants of the fast path, ahead of other queued frames.
func (d *Driver) sendGrants(grants []Granted) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range grants {
		g := &grants[i]
		d.leases[g.Node] = g.Until
		if out := d.outboxes[g.Stream]; out != nil {
			select {
			case out.grants <- &g.Frame:
			default:
			}
		}
	}
}

// ServeSync serves an agent's stream until it breaks or the term ends, and then closes it.
func (d *Driver) ServeSync(c Conn) {
	defer c.Close()
	if !d.addTask() {
		return
	}
	defer d.tasks.Done()
	defer context.AfterFunc(d.termCtx, func() { c.Close() })()

	out := &outbox{frames: make(chan *lease.ToAgent, maxOutbox), grants: make(chan *lease.ToAgent, maxGrants), conn: c}
	id := d.lastID.Add(1)
	d.setOutbox(id, out)
	defer d.setOutbox(id, nil)
	var writer sync.WaitGroup
	writer.Go(func() { d.writeFrames(out) })
	if d.enqueue(input{ev: StreamUp{Stream: id}, out: out}) {
		d.readFrames(id, c)
		d.enqueue(input{ev: StreamDown{Stream: id}})
	}
	c.Close()
	writer.Wait()
}

// setOutbox registers or unregisters a stream's outbox.
func (d *Driver) setOutbox(id uint64, out *outbox) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.outboxes[id] = out; out == nil {
		delete(d.outboxes, id)
	}
}

// readFrames passes the agent's frames to the state machine. A frame that names a node other than the
// authenticated one closes the stream.
func (d *Driver) readFrames(id uint64, c Conn) {
	for {
		f, err := c.Recv()
		if err != nil {
			return
		}
		if peer := c.Peer(); peer != "" && namesOtherNode(&f, peer) {
			d.log.Warn("rejected agent whose node name does not match its certificate", "peer", string(peer))
			return
		}
		var sooner, routine bool
		if f.Renew != nil {
			sooner, routine = d.renewals.ask(id, c.Peer(), f.Renew, d.opts.Clock.Now())
		}
		if sooner {
			signal(d.dueChanged)
		}
		enqueue := d.enqueueOrDrop
		if isSessionControl(&f) {
			enqueue = d.enqueue
		}
		if !enqueue(input{ev: Received{Stream: id, Peer: c.Peer(), Frame: f}}) {
			return
		}
		if !routine || len(f.Reports)+len(f.Stopped) > 0 {
			signal(d.wake)
		}
	}
}

// namesOtherNode reports whether a frame claims to come from a node other than peer.
func namesOtherNode(f *lease.FromAgent, peer sup.NodeName) bool {
	return f.Hello != nil && f.Hello.Node != peer || f.Register != nil && f.Register.Node != peer
}

// isSessionControl reports whether a frame opens a stream, or begins, extends or ends a session.
// Unlike renewals and reports, such a frame is not dropped when the input queue is full.
func isSessionControl(f *lease.FromAgent) bool {
	return f.Hello != nil || f.Register != nil || f.Goodbye != nil || f.RestartStep != nil
}

// enqueueOrDrop queues an input that the agent will resend, without waking the loop, and drops it if the
// queue stays full. It returns false once leadership has ended.
func (d *Driver) enqueueOrDrop(in input) bool {
	select {
	case d.inputs <- in:
		return true
	default:
	}
	timeout, release := d.opts.Clock.After(d.opts.Clock.Now() + inputTimeout)
	defer release()
	select {
	case d.inputs <- in:
	case <-timeout:
	case <-d.termCtx.Done():
		return false
	}
	return true
}

// writeFrames sends the agent's queued frames, grants first.
func (d *Driver) writeFrames(o *outbox) {
	for ok := true; ok; {
		var f *lease.ToAgent
		select {
		case f = <-o.grants:
		default:
			select {
			case <-d.termCtx.Done():
				return
			case f = <-o.grants:
			case f, ok = <-o.frames:
			}
		}
		if !ok || o.conn.Send(*f) != nil {
			break
		}
	}
	o.conn.Close()
}
