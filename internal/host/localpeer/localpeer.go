// Package localpeer decides whether the other end of a TCP connection belongs to root or to the user of this
// process. Where the kernel cannot say, it trusts every user of this host.
package localpeer

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
)

// Stranger is the error for a peer that is known to be somebody else, and describes it.
type Stranger string

func (s Stranger) Error() string { return "the peer is " + string(s) }

const otherMachine Stranger = "another machine"

// errClosed means that no process of this host has the socket open.
var errClosed = errors.New("the peer has closed its socket, or is not on this host")

// GuestVariable gives the nodes of supnode dev the ID of the user who has started it with sudo.
const GuestVariable = "SUPNODE_DEV_UID"

// Guests returns the user in GuestVariable, if any.
func Guests() []uint32 {
	if uid, err := strconv.ParseUint(os.Getenv(GuestVariable), 10, 32); err == nil {
		return []uint32{uint32(uid)}
	}
	return nil
}

// CheckClient returns an error unless an accepted connection comes from root, from this process's user or
// from a guest.
func CheckClient(local, remote net.Addr, guests ...uint32) error {
	own, peer := endpoint(local), endpoint(remote)
	onHost := peer.Addr().IsLoopback() || peer.IsValid() && peer.Addr() == own.Addr()
	err := errClosed
	switch {
	case !Supported() && onHost:
		return nil
	case Supported() && own.IsValid() && peer.IsValid():
		var uid uint32
		if uid, err = connectionOwner(peer, own); err == nil {
			return checkUser(uid, guests...)
		}
	}
	if errors.Is(err, errClosed) && !onHost {
		return otherMachine
	}
	return err
}

// CheckListener returns an error unless root or this process's user listens at an address of this host.
func CheckListener(at *net.TCPAddr) error {
	if !Supported() {
		return nil
	}
	uid, err := listenerOwner(endpoint(at))
	if err != nil {
		return err
	}
	return checkUser(uid)
}

// CheckClients returns a Stranger if one is connected to the listener at an address.
func CheckClients(at *net.TCPAddr) error {
	if !Supported() {
		return nil
	}
	clients, err := clientsOf(endpoint(at))
	for _, client := range clients {
		if stranger, ok := errors.AsType[Stranger](CheckClient(at, net.TCPAddrFromAddrPort(client))); ok {
			return stranger
		}
	}
	return err
}

func checkUser(uid uint32, guests ...uint32) error {
	if uid == 0 || uid == uint32(os.Geteuid()) || slices.Contains(guests, uid) {
		return nil
	}
	return Stranger(fmt.Sprintf("a process of user %d", uid))
}

// endpoint returns a TCP address as the kernel reports it, and the zero value for any other.
func endpoint(a net.Addr) netip.AddrPort {
	tcp, _ := a.(*net.TCPAddr)
	at := tcp.AddrPort()
	return netip.AddrPortFrom(at.Addr().Unmap().WithZone(""), at.Port())
}
