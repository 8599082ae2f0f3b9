//go:build !linux

package guardian

import (
	"context"
	"errors"
	"net"

	sup "github.com/supnode/supnode/supervisor"
)

// RouteOf returns nil.
func (*Runner) RouteOf(context.Context, sup.Key, sup.Incarnation, *net.TCPConn) *Route { return nil }

// Dial fails.
func (*Route) Dial(context.Context) (*net.TCPConn, error) { return nil, errors.ErrUnsupported }
