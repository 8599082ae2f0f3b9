package rpc

import (
	"crypto/tls"
	"io"
	"runtime"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// lowPriority is the ALPN protocol with which an agent of a large cluster lets other handshakes go first (A9).
// A server learns the peer's name only after the costly part. No server selects the protocol, and earlier
// releases ignore it.
const lowPriority = "supnode-agent"

func (p *Port) clientTLS(to sup.NodeName) *tls.Config {
	cfg := p.tls.client(to)
	if p.awaiting.Load() > 0 {
		cfg.NextProtos = []string{lowPriority}
	}
	return cfg
}

func (p *Port) serverTLS() *tls.Config {
	return &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if slices.Contains(hello.SupportedProtos, lowPriority) {
			// Such handshakes yield the processor one after the other. The rest of them is blocked meanwhile,
			// so the scheduler runs other work after each handshake, and not only after all.
			select {
			case p.yielding <- struct{}{}:
				runtime.Gosched()
				<-p.yielding
			case <-hello.Context().Done():
				return nil, hello.Context().Err()
			}
		}
		if _, hungUp := newSocketPoller(hello.Conn)(); hungUp {
			return nil, io.EOF // after a pause, the queue is full of dials that have timed out
		}
		return p.tls.server(), nil
	}}
}
