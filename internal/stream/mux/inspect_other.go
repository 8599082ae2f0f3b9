//go:build !linux

package mux

import (
	"net"
	"time"
)

func inspect(net.Conn) (failed bool, idle time.Duration) { return false, 0 }
