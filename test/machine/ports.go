package machine

import (
	"fmt"
	"net"
	"os"
	"sync"
	"syscall"
)

// Test ports lie below the ephemeral range (from 32768), so outgoing connections cannot take one
// while its node is down. A process reserves a block of ports by listening on the first, which
// works regardless of TMPDIR.
const (
	firstPort = 16_000
	blocks    = 80
	blockSize = 100
	// adminOffset is how far `supnode dev` puts a node's admin port behind its RPC port: a block has as many ports there.
	adminOffset = 1000
)

var ports struct {
	sync.Mutex
	last, end int            // the last port that was given, and the end of its block
	owned     []net.Listener // on the first ports of this process's blocks
}

// Base reserves a base port for `supnode dev` with n nodes: base+1 to base+n, and the ports 1000
// higher. It panics if none are free.
func Base(n int) int {
	ports.Lock()
	defer ports.Unlock()
	for {
		if ports.last+n >= ports.end {
			own()
		}
		base := ports.last
		taken := 0
		for port := base + 1; port <= base+n; port++ {
			if !free(port) || !free(port+adminOffset) {
				taken = port
			}
		}
		if taken == 0 {
			ports.last += n
			return base
		}
		ports.last = taken
	}
}

// Addrs reserves n free loopback addresses that are unique across processes.
func Addrs(n int) []string {
	base, addrs := Base(n), make([]string, n)
	for i := range addrs {
		addrs[i] = addr(base + 1 + i)
	}
	return addrs
}

// Addr is one of Addrs.
func Addr() string { return Addrs(1)[0] }

// own reserves a free block. It avoids recently used blocks, which leftover processes may still
// dial.
func own() {
	_, _ = os.FindProcess(os.Getpid()) // so that os tries clone(CLONE_PIDFD) now: it does so once, without syscall.ForkLock
	for i := range blocks {
		k := (os.Getpid() + i) % blocks
		perStretch := adminOffset / blockSize
		first := firstPort + k/perStretch*2*adminOffset + k%perStretch*blockSize
		if l, err := net.Listen("tcp", addr(first)); err == nil {
			ports.owned = append(ports.owned, l)
			ports.last, ports.end = first, first+blockSize
			return
		}
	}
	panic("every block of ports for tests is owned by a process")
}

// A process that is forked meanwhile would have a copy of the listener, and keep the port until it runs its program.
func free(port int) bool {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	l, err := net.Listen("tcp", addr(port))
	if err != nil {
		return false
	}
	l.Close()
	return true
}

func addr(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }
