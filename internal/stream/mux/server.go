package mux

import (
	"context"
	"net"
	"sync"
	"time"
)

// requestTimeout bounds the wait for the request of a stream.
const requestTimeout = time.Minute

// An Upstream is an established connection to the target. Calling it forwards client to the target
// until both directions end or ctx is canceled, and closes both connections.
type Upstream func(ctx context.Context, client net.Conn)

// A Dialer connects a stream to its target. If the client sends a request, read decodes it.
type Dialer func(ctx context.Context, read func(request any) error) (Upstream, *Refusal)

// Serve calls dial for each stream that the client opens. When ctx is canceled, it resets the
// remaining connections and closes the carrier. When the carrier fails, it returns once the data
// that arrived in full has been delivered.
func Serve(ctx context.Context, carrier net.Conn, dial Dialer) error {
	return ServeUntil(ctx, context.Background(), carrier, dial)
}

// ServeUntil is like Serve. Once retire is done, it answers new streams with Retired, and closes the
// carrier after the last connection. yamux's GoAway would cut the open ones.
func ServeUntil(ctx, retire context.Context, carrier net.Conn, dial Dialer) error {
	session, err := newSession(carrier, false)
	if err != nil {
		return err
	}
	var handlers sync.WaitGroup
	defer handlers.Wait()
	dialing, cancel := context.WithCancel(ctx)
	defer cancel()
	var serving sync.RWMutex // each connection holds it for reading
	handlers.Go(func() {
		defer session.close()
		select {
		case <-dialing.Done():
		case <-retire.Done():
			defer context.AfterFunc(dialing, func() { session.Close() })()
			serving.Lock()
			defer serving.Unlock()
			session.flush(dialing)
		}
	})
	pending := make(chan struct{}, MaxPending)
	for {
		pending <- struct{}{}
		accepted, err := session.AcceptStream()
		if err != nil {
			return err
		}
		s := stream{Stream: accepted}
		ctx, abort := context.WithCancel(ctx)
		session.conn.resets.streams.Store(s.StreamID(), func() { abort() })
		handlers.Go(func() {
			defer abort()
			defer session.conn.resets.streams.Delete(s.StreamID())
			defer s.Close()
			upstream, refusal := Upstream(nil), Retired
			if retire.Err() == nil && serving.TryRLock() {
				defer serving.RUnlock()
				upstream, refusal = dial(dialing, func(request any) error {
					// A read deadline would make yamux lose a window update.
					defer time.AfterFunc(requestTimeout, func() { _ = s.Reset() }).Stop()
					_, err := readMessage(s, request)
					return err
				})
			}
			<-pending
			_ = writeStatus(s, refusal) // upstream notices a failed stream
			if refusal == nil {
				upstream(ctx, s)
			}
		})
	}
}
