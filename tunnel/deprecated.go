// Package tunnel is an implementation detail that carries one TCP connection inside another.
//
// Deprecated: This package is an implementation detail and remains only for compatibility.
package tunnel

import (
	"io"
	"net"

	"github.com/supnode/supnode/internal/tunnel"
)

func Carry(conn net.Conn, carrier io.ReadWriteCloser) error { return tunnel.Carry(conn, carrier) }
func Join(a, b net.Conn)                                    { tunnel.Join(a, b) }
