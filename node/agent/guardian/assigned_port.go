//go:build linux

package guardian

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"syscall"

	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// maxPortTries bounds the search for a free port.
const maxPortTries = 200

// assignPort gives a new task the PORT that its spawn order asks for. A random choice makes it likely
// that the next start avoids a program that took the port. It requires r.mu.
func (r *Runner) assignPort(c *task) error {
	if !c.spawn.AssignPort {
		return nil
	}
	held := map[int]bool{} // their commands may not listen yet
	for _, other := range r.tasks {
		held[other.assigned] = true
	}
	for range maxPortTries {
		port := sup.MinAssignedPort + rand.N(sup.MaxAssignedPort-sup.MinAssignedPort+1)
		if held[port] || r.config.Network != nil && r.config.Network.Reserves(port) || bound(port) {
			continue
		}
		c.assigned, c.spawn.Args = port, sup.ChildSpec{Behavior: sup.ExecBehavior, Args: c.spawn.Args, Port: port}.SpawnArgs()
		return nil
	}
	return fmt.Errorf("found no free port between %d and %d; give the child a port", sup.MinAssignedPort, sup.MaxAssignedPort)
}

// bound reports whether a socket has a TCP port at any address.
func bound(port int) bool {
	syscall.ForkLock.RLock() // no child may inherit the sockets
	defer syscall.ForkLock.RUnlock()
	taken := func(family int, addr unix.Sockaddr) bool {
		fd, err := unix.Socket(family, unix.SOCK_STREAM, 0)
		if err != nil { // the host may lack IPv6
			return false
		}
		defer unix.Close(fd)
		return unix.Bind(fd, addr) == unix.EADDRINUSE
	}
	return taken(unix.AF_INET, &unix.SockaddrInet4{Port: port}) || taken(unix.AF_INET6, &unix.SockaddrInet6{Port: port})
}

// port returns the number at which the program listens for a port of its spec. 0 stands for its PORT,
// and so does the host's port that is mapped to a container.
func (p Program) port(port int) int {
	if own, _ := strconv.Atoi(p.Env["PORT"]); port == 0 || p.ContainerPort != 0 && strconv.Itoa(port) == p.Env[envHostPort] {
		return cmp.Or(p.ContainerPort, own)
	}
	return port
}

// expectsProxyHeader reports whether a port of the command is published with proxy_protocol.
func (c *task) expectsProxyHeader(port int) bool {
	return slices.ContainsFunc(c.spawn.ProxyPorts, func(p int) bool { return c.program.port(p) == port })
}
