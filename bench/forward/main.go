// Command forward compares `supnode forward` and published ports with a chain of as many HAProxy
// processes in TCP mode. See bench/README.md.
package main

import (
	"context"
	"fmt"
	"log"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/machine"
)

const haproxyConfig = `defaults
  mode tcp
  timeout connect 10s
  timeout client 1m
  timeout server 1m
listen hop
  bind %s
  server next %s
`

func main() {
	log.SetFlags(0)
	if len(os.Args) == 3 && os.Args[1] == "serve" {
		log.Fatal(serve(os.Args[2]))
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx); err != nil {
		log.Fatal(err)
	}
}

type bench struct {
	*cluster.Cluster
	server  string   // address of the command
	publish []string // published addresses on n1 and n2
	proxies sync.WaitGroup
}

func run(ctx context.Context) error {
	if _, err := exec.LookPath("haproxy"); err != nil {
		return fmt.Errorf("install the haproxy package: %w", err)
	}
	dir, err := os.MkdirTemp("", "supnode-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	binary, err := cluster.Build(dir, false)
	if err != nil {
		return err
	}
	c, err := cluster.New(cluster.Config{Binary: binary, Dir: dir, Nodes: 3, FastFailover: "loopback", Allow: []string{"/**"},
		Timing: history.Timing{H: 500 * time.Millisecond, TTL: 3 * time.Second}})
	if err != nil {
		return err
	}
	defer c.Close()
	b := &bench{Cluster: c, server: machine.Addr(), publish: machine.Addrs(2)}
	defer b.proxies.Wait()
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	if err := b.startServer(ctx); err != nil {
		return err
	}
	fmt.Printf("%-36s %9s %9s %6s  %s\n", "", "supnode", "HAProxy", "ratio", "target")
	chain, err := b.haproxy(ctx, b.server)
	if err != nil {
		return err
	}
	var forward string
	// The command runs on n1, so entering at n2 adds a hop.
	for i, entry := range []string{"n1", "n2"} {
		if err := compareBoth(fmt.Sprint("publish ", i+1), "at most 2", "at least 0.8", b.publish[i], chain); err != nil {
			return err
		}
		if chain, err = b.haproxy(ctx, chain); err != nil {
			return err
		}
		if forward, err = b.forward(ctx, entry); err != nil {
			return err
		}
		if err := compareBoth(fmt.Sprint("forward ", i+2), "at most 3", "at least 0.7", forward, chain); err != nil {
			return err
		}
	}
	if err := holdOpen("publish", b.publish[1], 10_000, b.printMemory); err != nil {
		return err
	}
	return holdOpen("forward", forward, 10_000, b.printMemory)
}

func compareBoth(name, setupTarget, throughputTarget, ours, haproxy string) error {
	if err := compare(name+"-hop: new connection, µs", setupTarget, setupTime, ours, haproxy); err != nil {
		return err
	}
	return compare(name+"-hop: throughput, MiB/s", throughputTarget, throughput, ours, haproxy)
}

// printMemory prints the resident memory of the two nodes that carry connections.
func (b *bench) printMemory() error {
	for _, name := range []string{"n1", "n2"} {
		pid, _ := b.Node(name).PID() // reading fails if it has exited
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		if err != nil {
			return err
		}
		_, rest, _ := strings.Cut(string(status), "VmRSS:")
		var kib int
		if _, err := fmt.Sscan(rest, &kib); err != nil {
			return err
		}
		fmt.Printf("  %s: %d MiB resident\n", name, kib>>10)
	}
	return nil
}

func (b *bench) startServer(ctx context.Context) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if err := b.Start(ctx); err != nil {
		return err
	}
	_, port, _ := net.SplitHostPort(b.server)
	apply := exec.CommandContext(ctx, b.Binary, "apply", "-", "--addr", b.Node("n1").Admin)
	apply.Stdin = strings.NewReader(fmt.Sprintf(`{name: echo, children: [{id: main, selector: {node: n1}, command: %q, args: [serve, %q],
  ready: {tcp: %[2]q}, port: %s, publish: [{listen: %q, nodes: [n1]}, {listen: %q, nodes: [n2]}]}]}`, self, b.server, port, b.publish[0], b.publish[1]))
	out, err := apply.CombinedOutput()
	if err != nil {
		return fmt.Errorf("start the server: %w: %s", err, out)
	}
	return nil
}

func (b *bench) forward(ctx context.Context, entry string) (addr string, err error) {
	addr = machine.Addr()
	_, port, _ := net.SplitHostPort(b.server)
	return addr, b.proxy(ctx, addr, b.Binary, "forward", addr, "echo/main:"+port, "--addr", b.Node(entry).Admin)
}

func (b *bench) haproxy(ctx context.Context, next string) (addr string, err error) {
	addr = machine.Addr()
	file := filepath.Join(b.Dir, strings.ReplaceAll(addr, ":", "-")+".cfg")
	if err := os.WriteFile(file, fmt.Appendf(nil, haproxyConfig, addr, next), 0o600); err != nil {
		return "", err
	}
	return addr, b.proxy(ctx, addr, "haproxy", "-f", file)
}

// proxy runs a program until ctx is done, and returns once addr leads to the server.
func (b *bench) proxy(ctx context.Context, addr, program string, args ...string) error {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		return err
	}
	b.proxies.Go(func() { _ = cmd.Wait() })
	return cluster.Until(ctx, program, func(context.Context) error {
		_, err := setupTime(addr)
		return err
	})
}
