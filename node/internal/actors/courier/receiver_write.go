package courier

import (
	"encoding/binary"
	"runtime"

	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/rpc"
)

// queueFrame queues a frame for the peer. mu is held.
func (in *receiver) queueFrame(what func([]byte) []byte) {
	in.out = appendFrame(in.out, what)
	poll.Notify(in.kick)
}

// flush is like peerConn.flush. mu is held, and released while writing.
func (in *receiver) flush(alone bool) {
	if !alone || in.writes || len(in.out) > rpc.SmallWrite || !in.conn.Free() {
		poll.Notify(in.kick)
		return
	}
	out := in.take()
	in.mu.Unlock()
	err := in.conn.Write(out)
	in.mu.Lock()
	in.written(out, err)
}

// write sends queued frames in batches.
func (in *receiver) write(quit <-chan struct{}) {
	defer close(in.writerDone)
	for {
		in.mu.Lock()
		out, broken := in.take(), in.broken
		in.mu.Unlock()
		if broken {
			return
		}
		if len(out) > 0 {
			err := in.conn.Write(out)
			in.mu.Lock()
			in.written(out, err)
			in.mu.Unlock()
			continue
		}
		select {
		case <-in.kick:
			runtime.Gosched() // let other replies join the batch
		case <-quit:
			return
		}
	}
}

// take removes the queued frames, unless a write is in progress. Replies are withheld if the lease
// has expired (A2). mu is held.
func (in *receiver) take() (out []byte) {
	if in.writes || in.broken {
		return nil
	}
	for _, x := range in.rooms {
		size := x.Size()
		taken, asked := x.Taken(size/4), byte(0)
		if x.asked {
			asked = 1
		}
		in.queueFrame(func(b []byte) []byte {
			b = binary.AppendUvarint(appendKey(append(b, frameWindow), x.Ref().Key()), taken)
			return append(binary.AppendUvarint(b, uint64(size)), asked)
		})
		x.due, x.asked = false, false
	}
	in.rooms = in.rooms[:0]
	out, in.out, in.spare = in.out, in.spare, nil
	in.waits, in.writes = 0, len(out) > 0
	poll.Notify(in.room)
	if len(out) > 0 && !in.c.system.Open() {
		out = withheld(out)
	}
	return out
}

// written records the result of a write. mu is held.
func (in *receiver) written(out []byte, err error) {
	in.writes, in.broken = false, err != nil
	if in.broken {
		in.conn.Close()
		poll.Notify(in.kick)
		return
	}
	if cap(out) <= keepBuffer {
		in.spare = out[:0]
	}
	if len(in.out)+len(in.rooms) > 0 {
		poll.Notify(in.kick)
	}
}

// withheld replaces every handler result in frames with an unknown outcome.
func withheld(frames []byte) (out []byte) {
	for len(frames) > 0 {
		var p frame
		p.b, frames = rpc.CutParcel(frames)
		whole := p.b
		if p.byte() == frameReply {
			if a := p.answer(); a.verdict.Worked() {
				whole = (&answer{id: a.id, verdict: rpc.VerdictUnknown}).appendTo(nil)
			}
		}
		out = appendFrame(out, func(b []byte) []byte { return append(b, whole...) })
	}
	return out
}
