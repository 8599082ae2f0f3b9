// Package mux forwards many TCP connections over one long-lived connection, the carrier, so that a
// new connection costs no TCP, TLS or HTTP handshake.
//
// The carrier runs yamux. The client opens a stream for each connection. The server connects to its
// target and sends a status: a two-byte length, followed by a JSON [Refusal] unless the length is
// zero. The client sends no data before the status, so it can safely retry elsewhere. On a carrier
// with several targets, a stream begins with a request that is encoded like the status.
package mux

import (
	"encoding/binary"
	"encoding/json"
	"io"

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

// A Refusal is the server's reason for not establishing a connection.
type Refusal struct {
	Code   string `json:"code"`
	Detail string `json:"detail"`
}

func (r *Refusal) Error() string { return r.Detail }

// Retired is the refusal of a server that takes no more streams on a carrier. The client opens another.
var Retired = &Refusal{Code: "retired", Detail: "the node is restarting"}

func writeStatus(w io.Writer, r *Refusal) error {
	if r == nil {
		return writeMessage(w, nil)
	}
	return writeMessage(w, Refusal{r.Code, r.Detail[:min(len(r.Detail), maxDetail)]})
}

func readStatus(r io.Reader) error {
	refusal := new(Refusal)
	if present, err := readMessage(r, refusal); err != nil || !present {
		return err
	}
	return refusal
}

// writeMessage sends v, whose encoding must be shorter than 64 KiB.
func writeMessage(w io.Writer, v any) (err error) {
	var body []byte
	if v != nil {
		if body, err = json.Marshal(v); err != nil {
			return err
		}
	}
	_, err = w.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(body))), body...))
	return err
}

func readMessage(r io.Reader, v any) (present bool, err error) {
	var length uint16
	if err := binary.Read(r, binary.BigEndian, &length); err != nil || length == 0 {
		return false, err
	}
	body := make([]byte, length)
	if _, err := io.ReadFull(r, body); err != nil {
		return false, err
	}
	return true, json.Unmarshal(body, v)
}

// stream gives a yamux stream the methods of a TCP connection.
type stream struct {
	*yamux.Stream
	release func() // called by Close; may be nil
}

// Read drops the error that yamux returns with buffered data when it cannot send a window update.
// The data may be complete although the carrier has closed.
func (s stream) Read(b []byte) (int, error) {
	n, err := s.Stream.Read(b)
	if n > 0 {
		err = nil
	}
	return n, err
}

// SetLinger resets the stream. Callers use it only to abort a connection.
func (s stream) SetLinger(int) error { return s.Reset() }

func (s stream) Close() error {
	if s.release != nil {
		defer s.release()
	}
	return s.Stream.Close()
}
