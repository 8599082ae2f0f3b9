package rpc

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// SyncConn is the stream between an agent and the leader. One goroutine may receive while any
// number send. Every error except ErrFrameTooLarge ends the stream.
type SyncConn struct {
	f    *framed
	port *Port
	peer sup.NodeName
	used sync.Once
}

func newSyncConn(p *Port, c *conn, peer sup.NodeName) *SyncConn {
	return &SyncConn{f: newFramed(c), port: p, peer: peer}
}

// DialSync opens a sync stream to node to, at addr. When that node is not the leader the error is a
// *NotLeader, which may name the node to try next. ctx and the handshake timeout bound only the dial.
func (p *Port) DialSync(ctx context.Context, addr string, to sup.NodeName) (*SyncConn, error) {
	return p.DialSyncWith(ctx, addr, to, SyncOptions{})
}

// SyncOptions are the options of DialSyncWith.
type SyncOptions struct {
	// Via is a server that relays the stream. If it is set, the relay resolves the address.
	Via sup.NodeName
	// Wait lets a node that knows no leader delay its answer until the election is over, so that a
	// new leader accepts the stream without another handshake.
	Wait time.Duration
}

// DialSyncWith is like DialSync, with options.
func (p *Port) DialSyncWith(ctx context.Context, addr string, to sup.NodeName, o SyncOptions) (*SyncConn, error) {
	c, err := p.connect(ctx, addr, to, greeting{Class: classSync, Via: o.Via, Wait: o.Wait})
	if err != nil {
		return nil, err
	}
	return newSyncConn(p, c, to), nil
}

// Peer returns the name of the remote node, as verified by the handshake.
func (s *SyncConn) Peer() sup.NodeName { return s.peer }

// Via returns the server that relays the stream, or "" for a direct stream.
func (s *SyncConn) Via() sup.NodeName { return s.f.conn.via }

// Guarded reports whether the dialed node requires client tokens.
func (s *SyncConn) Guarded() bool { return s.f.conn.guarded }

// SendFromAgent sends a frame to the leader, blocking for at most the write timeout. It replaces
// invalid UTF-8 in report details.
func (s *SyncConn) SendFromAgent(m lease.FromAgent) error {
	m.Reports = validDetails(m.Reports)
	return sendCopy(s, &fromAgentCopies, m)
}

// SendToAgent sends a frame to the agent, with the same bounds. A frame that is too large because of
// its spawns is split, preserving order.
func (s *SyncConn) SendToAgent(m lease.ToAgent) error {
	err := sendCopy(s, &toAgentCopies, m)
	if !errors.Is(err, ErrFrameTooLarge) || len(m.Spawns) < 2 {
		return err
	}
	half := len(m.Spawns) / 2
	rest := lease.ToAgent{Spawns: m.Spawns[half:]}
	m.Spawns = m.Spawns[:half]
	if err := s.SendToAgent(m); err != nil {
		return err
	}
	return s.SendToAgent(rest)
}

var (
	fromAgentCopies = sync.Pool{New: func() any { return new(lease.FromAgent) }}
	toAgentCopies   = sync.Pool{New: func() any { return new(lease.ToAgent) }}
)

// sendCopy sends m through a pooled copy, so that it does not allocate for a peer of this version.
// During a garbage collection, a goroutine must scan 64 KiB of the heap before its first allocation.
// A leader has a sending goroutine for each node, and their scans would add up to delay every grant (F2).
func sendCopy[M any](s *SyncConn, copies *sync.Pool, m M) error {
	pooled := copies.Get().(*M)
	*pooled = m
	err := withFrame(format.For(pooled, s.f.conn.reads), s.f.limit, func(frame []byte) error {
		_, err := s.f.write(frame, nil)
		return err
	})
	var zero M
	*pooled = zero
	copies.Put(pooled)
	return err
}

// RecvFromAgent waits for the agent's next frame. It returns io.EOF if the agent closed the stream.
func (s *SyncConn) RecvFromAgent() (lease.FromAgent, error) {
	var m lease.FromAgent
	err := s.recv(&m)
	return m, err
}

// RecvToAgent waits for the leader's next frame. It returns io.EOF if the leader closed the stream.
func (s *SyncConn) RecvToAgent() (lease.ToAgent, error) {
	var m lease.ToAgent
	err := s.recv(&m)
	return m, err
}

func (s *SyncConn) recv(m any) error {
	err := s.f.read(m)
	if err == nil { // not earlier: a node may open several streams and use only one
		s.used.Do(func() { s.port.setRoute(s.f.conn, true) })
	}
	if err != nil && !errors.Is(err, io.EOF) {
		s.Close()
	}
	return err
}

// Close ends the stream; Recv and Send return ErrClosed. On an accepted stream, frames already sent
// still reach the peer.
func (s *SyncConn) Close() error {
	if !s.f.conn.accepted {
		s.f.close()
		return nil
	}
	// The port closes an accepted stream once its server has returned (finish).
	s.f.closeOnce.Do(func() {
		close(s.f.closed)
		past := time.Unix(1, 0)
		_ = s.f.conn.raw.SetReadDeadline(past)
		_ = s.f.conn.raw.SetWriteDeadline(time.Now().Add(lingerFor))
	})
	return nil
}

// finish closes an accepted stream so that the final frame sent on it can be read.
func (s *SyncConn) finish() {
	s.Close()
	if s.port.ctx.Err() == nil {
		linger(s.f.conn.raw)
	}
	s.f.conn.Close()
}

// validDetails replaces invalid UTF-8 in report details without modifying its argument.
func validDetails(in []fsm.Report) []fsm.Report {
	out := in
	for i := range in {
		if utf8.ValidString(in[i].Detail) {
			continue
		}
		if &out[0] == &in[0] {
			out = append([]fsm.Report(nil), in...)
		}
		out[i].Detail = validText(in[i].Detail)
	}
	return out
}

// validText replaces invalid UTF-8, which the wire format rejects. The result is never longer.
func validText(s string) string { return strings.ToValidUTF8(s, "?") }
