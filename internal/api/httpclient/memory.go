package httpclient

import (
	"context"
	"net"
	"sync"
)

type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// inMemory maps addresses to their dialFunc.
var inMemory sync.Map

// DialInMemory makes all clients of this process reach addr through dial, until remove is called. Tests in
// virtual time cannot use sockets.
func DialInMemory(addr string, dial dialFunc) (remove func()) {
	inMemory.Store(addr, dial)
	return func() { inMemory.Delete(addr) }
}
