package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
)

const (
	openConnections = 10_000
	// maxKiBPerConnection bounds what an open connection adds to the resident memory of each node
	// that it passes. docs/reference/limits.md states it.
	maxKiBPerConnection = 48
	maxIdleProxyMiB     = 20

	saturationTime, saturationClients = 15 * time.Second, 64

	idleReplicas, idleTime = 1000, 30 * time.Second
	maxIdlePercent         = 2
)

// holdPublished holds connections to n1's command open. Half of them enter at each of the other nodes,
// so that an open file limit of 20,000 suffices.
func (b *bench) holdPublished(context.Context) error {
	before, err := b.resident()
	if err != nil {
		return err
	}
	return holdOpen("publish", b.publish[1:], func() error {
		after, err := b.resident()
		for i := range after {
			n := openConnections / min(i+1, 2)
			each := (after[i] - before[i]) / n
			fmt.Printf("  n%d: %5d connections, %d MiB resident, %d KiB more for each (at most %d)\n", i+1, n, after[i]>>10, each, maxKiBPerConnection)
			if each > maxKiBPerConnection {
				err = errors.New("open connections exceed their memory bound")
			}
		}
		return err
	})
}

// holdOpen opens connections in one burst and uses each twice.
func holdOpen(name string, addrs []string, whileOpen func() error) error {
	start := time.Now()
	var conns []net.Conn
	for i := range openConnections {
		conn, err := net.DialTimeout("tcp", addrs[i%len(addrs)], 20*time.Second)
		if err != nil {
			return fmt.Errorf("connection %d (ulimit -n must be at least 20000): %w", i+1, err)
		}
		defer conn.Close()
		conns = append(conns, conn)
	}
	for i, conn := range slices.Concat(conns, conns) {
		if err := call(conn, ping, 1); err != nil {
			return fmt.Errorf("connection %d: %w", i%len(conns)+1, err)
		}
	}
	fmt.Printf("%s: %d open connections each answered twice in %.1f s\n", name, len(conns), time.Since(start).Seconds())
	return whileOpen()
}

// resident returns the resident memory of each node and its proxy in KiB.
func (b *bench) resident() (sizes []int, err error) {
	for _, name := range b.Names() {
		node, _ := b.Node(name).PID() // Proxies fails if it has exited
		proxies, err := b.Node(name).Proxies()
		if err != nil {
			return nil, err
		}
		kib, err := memory("Rss:", append(proxies, node))
		if err != nil {
			return nil, err
		}
		sizes = append(sizes, kib)
	}
	return sizes, nil
}

// memory adds up a field of the processes' smaps_rollup, in KiB.
func memory(field string, pids []int) (total int, err error) {
	for _, pid := range pids {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", pid))
		if err != nil {
			return 0, err
		}
		_, rest, _ := strings.Cut(string(text), "\n"+field)
		var kib int
		if _, err := fmt.Sscan(rest, &kib); err != nil {
			return 0, err
		}
		total += kib
	}
	return total, nil
}

// proxyMemory measures the proxies after one connection to each port.
func (b *bench) proxyMemory(context.Context) (failure error) {
	for i, name := range b.Names() {
		if _, err := setupTime(b.publish[i]); err != nil {
			return err
		}
		proxies, err := b.Node(name).Proxies()
		if err != nil {
			return err
		}
		kib, err := memory("Pss:", proxies)
		if err != nil {
			return err
		}
		fmt.Printf("publish: the idle proxy of %s takes %.1f MiB (PSS; at most %d)\n", name, float64(kib)/1024, maxIdleProxyMiB)
		if len(proxies) != 1 || kib > maxIdleProxyMiB<<10 {
			failure = fmt.Errorf("%s has %d proxies, which take %d KiB", name, len(proxies), kib)
		}
	}
	return failure
}

// saturate floods the port of every node with downloads and new connections.
func (b *bench) saturate(ctx context.Context) error {
	err := b.keepLeases(ctx, func() error {
		_, err := repeat(saturationClients, saturationTime, func(i int) error {
			_, err := []func(string) (float64, error){throughput, setupTime}[i%2](b.publish[i%len(b.publish)])
			return err
		})
		return err
	})
	if err == nil {
		fmt.Printf("publish: %d clients saturated %d nodes for %s; no connection failed and no lease was lost\n", saturationClients, len(b.publish), saturationTime)
	}
	return err
}

// keepLeases fails if a load costs a lease. Each node runs a command that the loss would restart.
func (b *bench) keepLeases(ctx context.Context, load func() error) error {
	if err := b.apply(ctx, `{name: leased, children: [{id: sleep, per_node: true, command: /bin/sleep, args: ["3600"]}]}`); err != nil {
		return err
	}
	client := b.Client()
	defer client.Close()
	before, err := client.Children(ctx, "leased")
	if err != nil {
		return err
	}
	failure := load()
	_ = cluster.Pause(ctx, 2*b.Timing.TTL) // until the leader would have noticed; the read fails if ctx is done
	after, err := client.Children(ctx, "leased")
	if err == nil && !slices.EqualFunc(before, after, func(x, y cluster.Child) bool { return x.Incarnation == y.Incarnation }) {
		err = fmt.Errorf("saturation cost a lease: the commands were %v and are %v", before, after)
	}
	return errors.Join(failure, err)
}

// idle compares the CPU use of the nodes before and after a follower has started published replicas.
func (b *bench) idle(ctx context.Context) error {
	leader, err := b.Leader(ctx)
	if err != nil {
		return err
	}
	host := b.Others(leader)[0]
	without, err := b.idlePercent(ctx)
	if err != nil {
		return err
	}
	// The replicas do not listen, and nothing connects to them.
	manifest := fmt.Sprintf(`{name: idle, selector: {node: %s}, children: [{id: web, count: %d, command: /bin/sleep, args: ["3600"],
  init_timeout: 2m, port: 1, publish: %q}]}`, host, idleReplicas, b.idlePort)
	if err := b.apply(ctx, manifest); err != nil {
		return err
	}
	with, err := b.idlePercent(ctx)
	if err != nil {
		return err
	}
	fmt.Printf("publish: idle CPU in percent of a core, without and with %d replicas on %s (at most %d there); %s leads\n",
		idleReplicas, host, maxIdlePercent, leader)
	for i, name := range b.Names() {
		fmt.Printf("  %s: %.2f  %.2f\n", name, without[i], with[i])
		if name == host && with[i] > maxIdlePercent {
			err = errors.New("the node with the replicas exceeds its CPU bound")
		}
	}
	return err
}

// idlePercent lets the cluster settle, and returns the share of a core that each node then uses.
func (b *bench) idlePercent(ctx context.Context) (percents []float64, err error) {
	_ = cluster.Pause(ctx, idleTime/3) // the next pause fails too if ctx is done
	before, errBefore := b.cpuTimes()
	errPause := cluster.Pause(ctx, idleTime)
	after, errAfter := b.cpuTimes()
	if err := errors.Join(errBefore, errPause, errAfter); err != nil {
		return nil, err
	}
	for i := range after {
		percents = append(percents, 100*float64(after[i]-before[i])/float64(idleTime))
	}
	return percents, nil
}

// cpuTimes returns the CPU time that each node, its guardian and its proxy have used.
func (b *bench) cpuTimes() (times []time.Duration, err error) {
	for _, name := range b.Names() {
		node, _ := b.Node(name).PID() // Guardian fails if it has exited
		guardian, err := b.Node(name).Guardian()
		if err != nil {
			return nil, err
		}
		proxies, err := b.Node(name).Proxies()
		if err != nil {
			return nil, err
		}
		total, err := cpuTime(append(proxies, node, guardian))
		if err != nil {
			return nil, err
		}
		times = append(times, total)
	}
	return times, nil
}

func cpuTime(pids []int) (total time.Duration, err error) {
	for _, pid := range pids {
		var spent unix.Timespec
		if err := unix.ClockGettime(int32(^pid<<3|2), &spent); err != nil { // see clock_getcpuclockid(3)
			return 0, err
		}
		total += time.Duration(spent.Nano())
	}
	return total, nil
}
