package mux

import (
	"context"
	"net"
	"sync"

	"github.com/libp2p/go-yamux/v5"
)

// An Upstream is an established connection to the target. Calling it forwards client to the target
// until both directions end or ctx is canceled, and closes both connections.
type Upstream func(ctx context.Context, client net.Conn)

// Serve calls dial for each stream that the client opens, until ctx is canceled or the carrier
// fails. It then resets the remaining connections and closes the carrier.
func Serve(ctx context.Context, carrier net.Conn, dial func(context.Context) (Upstream, *Refusal)) error {
	defer carrier.Close()
	session, err := yamux.Server(carrier, config(), nil)
	if err != nil {
		return err
	}
	var handlers sync.WaitGroup
	defer handlers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	handlers.Go(func() {
		<-ctx.Done()
		session.Close()
	})
	pending := make(chan struct{}, MaxPending)
	for {
		pending <- struct{}{}
		s, err := session.AcceptStream()
		if err != nil {
			return err
		}
		handlers.Go(func() {
			defer s.Close()
			upstream, refusal := dial(ctx)
			<-pending
			_ = writeStatus(s, refusal) // upstream notices a failed stream
			if refusal == nil {
				upstream(ctx, stream{s})
			}
		})
	}
}
