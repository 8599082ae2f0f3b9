package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	mtu         = 1500
	maxInFlight = 4096 // packets per sending host; more are dropped
)

// network connects private network namespaces through TUN devices, and delays or drops the IP
// packets between them. The namespaces have no other interface except loopback.
type network struct {
	hosts []*host
	tasks sync.WaitGroup

	mu   sync.Mutex // guards what follows
	rtt  time.Duration
	loss float64 // probability per packet, in each direction
	rate int     // bytes per second that each host can send; 0 = unlimited
	cut  map[[2]int]bool
}

// host is a network namespace, owned by one thread.
type host struct {
	namespace string // its path in /proc
	tun       *os.File
	work      chan func()
}

func address(host int) string { return fmt.Sprintf("10.77.0.%d", host+1) }

func newNetwork(hosts int) (*network, error) {
	if _, err := exec.LookPath("nsenter"); err != nil { // starts the nodes in the namespaces
		return nil, err
	}
	n := &network{cut: map[[2]int]bool{}}
	for i := range hosts {
		h := &host{work: make(chan func())}
		n.hosts = append(n.hosts, h)
		n.tasks.Go(func() {
			runtime.LockOSThread() // never unlocked, so the thread and its namespace exit together
			for f := range h.work {
				f()
			}
		})
		if err := h.do(func() error { return h.setUp(address(i)) }); err != nil {
			n.close()
			return nil, fmt.Errorf("create network namespace (needs root, /dev/net/tun and iproute2): %w", err)
		}
	}
	for i := range n.hosts {
		n.tasks.Go(func() { n.forward(i) })
	}
	return n, nil
}

// do runs f in the host's namespace.
func (h *host) do(f func() error) error {
	done := make(chan error)
	h.work <- func() { done <- f() }
	return <-done
}

func (h *host) setUp(addr string) error {
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return err
	}
	h.namespace = fmt.Sprintf("/proc/%d/task/%d/ns/net", os.Getpid(), unix.Gettid())
	req, err := unix.NewIfreq("tun0")
	if err != nil {
		return err
	}
	req.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	err = unix.IoctlIfreq(fd, unix.TUNSETIFF, req)
	h.tun = os.NewFile(uintptr(fd), "tun0")
	if err != nil {
		return err
	}
	for _, args := range [][]string{{"link", "set", "lo", "up"}, {"addr", "add", addr + "/24", "dev", "tun0"}, {"link", "set", "tun0", "up"}} {
		if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
			return fmt.Errorf("ip %v: %w: %s", args, err, out)
		}
	}
	return nil
}

// forward delivers the packets that one host sends, in order.
func (n *network) forward(from int) {
	type packet struct {
		data []byte
		to   *host
		due  time.Time
	}
	queue := make(chan packet, maxInFlight)
	defer close(queue)
	n.tasks.Go(func() {
		for p := range queue {
			time.Sleep(time.Until(p.due))
			_, _ = p.to.tun.Write(p.data)
		}
	})
	var idleAt time.Time // when the host's link has sent its queue
	for {
		data := make([]byte, mtu)
		size, err := n.hosts[from].tun.Read(data)
		if err != nil {
			return
		}
		version, to := data[0]>>4, int(data[19])-1 // the last byte of the IPv4 destination
		n.mu.Lock()
		drop, delay := n.cut[[2]int{from, to}] || rand.Float64() < n.loss, n.rtt/2
		if n.rate > 0 && !drop && len(queue) < maxInFlight {
			wait := max(time.Until(idleAt), 0) + time.Duration(size)*time.Second/time.Duration(n.rate)
			idleAt, delay = time.Now().Add(wait), delay+wait
		}
		n.mu.Unlock()
		if version == 4 && to >= 0 && to < len(n.hosts) && !drop && len(queue) < maxInFlight {
			queue <- packet{data[:size], n.hosts[to], time.Now().Add(delay)}
		}
	}
}

func (n *network) degrade(rtt time.Duration, loss float64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.rtt, n.loss = rtt, loss
}

func (n *network) limit(bytesPerSecond int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.rate = bytesPerSecond
}

// setCut drops or restores all traffic between two hosts.
func (n *network) setCut(a, b int, cut bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut[[2]int{a, b}], n.cut[[2]int{b, a}] = cut, cut
}

func (n *network) close() {
	for _, h := range n.hosts {
		h.tun.Close()
		close(h.work)
	}
	n.tasks.Wait()
}
