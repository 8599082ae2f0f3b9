// Package mux forwards many TCP connections over one long-lived connection, the carrier, so that a
// new connection costs no TCP, TLS or HTTP handshake.
//
// The carrier runs yamux. The client opens a stream for each connection. The server connects to its
// target and sends a status: a two-byte length, followed by a JSON [Refusal] unless the length is
// zero. The client sends nothing before the status, so it can safely retry elsewhere.
package mux

import (
	"encoding/binary"
	"encoding/json"
	"io"
	"net"
	"time"

	"github.com/libp2p/go-yamux/v5"
)

// Protocol names this protocol in an HTTP Upgrade header.
const Protocol = "supnode-mux"

const (
	// MaxStreams bounds the open connections of a carrier.
	MaxStreams = 65536
	// MaxPending bounds the connections of a carrier that are being established. Others wait.
	MaxPending = 256

	maxFrame  = 128 << 10
	maxDetail = 4096
)

func config() *yamux.Config {
	c := yamux.DefaultConfig()
	c.LogOutput = io.Discard
	c.AcceptBacklog = MaxPending
	c.MaxIncomingStreams = MaxStreams
	c.MaxMessageSize = maxFrame
	c.MaxStreamWindowSize = 4 << 20
	// A silent peer is detected within the sum of these two.
	c.KeepAliveInterval, c.ConnectionWriteTimeout = 2*time.Second, 6*time.Second
	return c
}

// A Refusal is the server's reason for not establishing a connection.
type Refusal struct {
	Code   string `json:"code"`
	Detail string `json:"detail"`
}

func (r *Refusal) Error() string { return r.Detail }

func writeStatus(w io.Writer, r *Refusal) error {
	var body []byte
	if r != nil {
		body, _ = json.Marshal(Refusal{r.Code, r.Detail[:min(len(r.Detail), maxDetail)]}) // strings always encode
	}
	_, err := w.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(body))), body...))
	return err
}

func readStatus(r io.Reader) error {
	var length uint16
	if err := binary.Read(r, binary.BigEndian, &length); err != nil || length == 0 {
		return err
	}
	body := make([]byte, length)
	if _, err := io.ReadFull(r, body); err != nil {
		return err
	}
	refusal := new(Refusal)
	if err := json.Unmarshal(body, refusal); err != nil {
		return err
	}
	return refusal
}

// stream gives a yamux stream the methods of a TCP connection.
type stream struct{ *yamux.Stream }

// SetLinger resets the stream. Callers use it only to abort a connection.
func (s stream) SetLinger(int) error { return s.Reset() }

// carrierConn adapts the body of an upgraded HTTP response to yamux, which needs no more of a
// net.Conn than this. The keepalive replaces the write deadline.
type carrierConn struct{ io.ReadWriteCloser }

func (carrierConn) LocalAddr() net.Addr              { return nil }
func (carrierConn) RemoteAddr() net.Addr             { return nil }
func (carrierConn) SetDeadline(time.Time) error      { return nil }
func (carrierConn) SetReadDeadline(time.Time) error  { return nil }
func (carrierConn) SetWriteDeadline(time.Time) error { return nil }
