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
	firstPort = 10_000
	blocks    = 110
	blockSize = 100
	// safeBlocks also lie below the ports that nodes assign at random (from 20000), and are used first.
	safeBlocks = 50
	// adminOffset is the distance between a node's RPC and admin ports in `supnode dev`. A block
	// covers both ranges.
	adminOffset = 1000
	// blockedPort is the only port of the blocks that browsers refuse, as a "bad port" of the Fetch standard.
	blockedPort = 10_080
)

var ports struct {
	sync.Mutex
	last, end int            // the last allocated port, and the end of its block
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
			if !usable(port) {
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

// Addr reserves one address, like Addrs.
func Addr() string { return Addrs(1)[0] }

// own reserves a free block. It avoids recently used blocks, which leftover processes may still
// dial.
func own() {
	_, _ = os.FindProcess(os.Getpid()) // so that os tries clone(CLONE_PIDFD) now: it does so once, without syscall.ForkLock
	for i := range blocks {
		k := i
		if i < safeBlocks {
			k = (os.Getpid() + i) % safeBlocks
		}
		perStretch := adminOffset / blockSize
		first := firstPort + k/perStretch*2*adminOffset + k%perStretch*blockSize
		if l, err := net.Listen("tcp", addr(first)); err == nil {
			ports.owned = append(ports.owned, l)
			ports.last, ports.end = first, first+blockSize
			return
		}
	}
	panic("all test port blocks are in use")
}

// usable reports whether a test can serve on a port and on its admin port.
func usable(port int) bool { return port != blockedPort && free(port) && free(port+adminOffset) }

// free reports whether a port is unused. It blocks forks, because a child would inherit the
// listener and hold the port until it calls exec.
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
