package proxy

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"time"

	"github.com/supnode/supnode/internal/container/privatenet"
	"github.com/supnode/supnode/internal/stream/mux"
	sup "github.com/supnode/supnode/supervisor"
)

// carrierTimeout bounds the opening of a carrier, besides the network's share.
const carrierTimeout = 5 * time.Second

// secure continues a connection that two nodes have authenticated with TLS. A session cannot move
// between processes, so the proxies begin another. Each proves that it knows the secret of the first by
// deriving the same key from it. Without a secret, the nodes use plain text.
func secure(ctx context.Context, conn net.Conn, secret []byte, side func(net.Conn, *tls.Config) *tls.Conn) (net.Conn, error) {
	if secret == nil {
		return conn, nil
	}
	key := ed25519.NewKeyFromSeed(secret)
	public := key.Public().(ed25519.PublicKey)
	template := &x509.Certificate{}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	if err != nil {
		conn.Close()
		return nil, err
	}
	session := side(conn, &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: key}},
		ClientAuth:             tls.RequireAnyClientCert,
		SessionTicketsDisabled: true,
		InsecureSkipVerify:     true, // the key is compared instead
		VerifyConnection: func(s tls.ConnectionState) error {
			if len(s.PeerCertificates) == 0 || !public.Equal(s.PeerCertificates[0].PublicKey) {
				return errors.New("the peer is not the node that opened the connection")
			}
			return nil
		},
	})
	if err := session.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, err
	}
	return securedConn{session}, nil
}

type securedConn struct{ *tls.Conn }

// Close skips the close alert, which could block. Streams carry their own ends.
func (c securedConn) Close() error { return c.NetConn().Close() }

// dialNode opens a carrier to another node's proxy.
func (s *server) dialNode(ctx context.Context, node sup.NodeName) (io.ReadWriteCloser, error) {
	ctx, cancel := context.WithTimeout(ctx, carrierTimeout+s.table.Load().Latency)
	defer cancel()
	conn, secret, err := s.node.dial(ctx, message{Node: node})
	if err != nil {
		return nil, err
	}
	return secure(ctx, conn, secret, tls.Client)
}

// serveCarrier serves the connections that another node has accepted, until ctx is done.
func (s *server) serveCarrier(ctx context.Context, m message) {
	conn, err := s.node.connOf(m)
	if err != nil {
		return
	}
	handshake, cancel := context.WithTimeout(ctx, carrierTimeout+s.table.Load().Latency)
	carrier, err := secure(handshake, conn, m.Secret, tls.Server)
	cancel()
	if err != nil {
		return
	}
	// The dialer reports the failure of a carrier.
	_ = mux.ServeUntil(ctx, s.retiring, carrier, func(ctx context.Context, read func(any) error) (mux.Upstream, *mux.Refusal) {
		var q streamRequest
		if err := read(&q); err != nil {
			return nil, RefusalOf(err)
		}
		upstream, err := s.serveStream(ctx, m.Node, q)
		if err != nil {
			return nil, RefusalOf(err)
		}
		return upstream, nil
	})
}

func (s *server) serveStream(ctx context.Context, from sup.NodeName, q streamRequest) (mux.Upstream, error) {
	t := s.table.Load()
	if s.draining.Load() {
		return nil, sup.ShuttingDown(t.Node)
	}
	p, b, err := t.admit(from, q)
	if err != nil {
		return nil, err
	}
	release := p.account.slots.TakeHalf()
	if release == nil {
		return nil, &sup.Problem{Code: sup.CodeBusy, Detail: "node " + string(t.Node) + " has reached its limit of connections"}
	}
	s.open.Add(1)
	done := func() {
		s.open.Add(-1)
		release()
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	conn, err := s.dialLocal(privatenet.WithClient(ctx, q.Client), p, b, q.LastResort)
	if err != nil {
		done()
		return nil, err
	}
	return func(ctx context.Context, client net.Conn) {
		defer done()
		ctx, forget := s.watchStream(ctx, from, q)
		defer forget()
		s.traffic.Pipe(ctx, client, conn, nil)
	}, nil
}
