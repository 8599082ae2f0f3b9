// Command forward compares `supnode forward` with a chain of as many HAProxy processes in TCP mode.
// See bench/README.md.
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
	server  string // address of the command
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
	b := &bench{Cluster: c, server: machine.Addr()}
	defer b.proxies.Wait()
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	if err := b.startServer(ctx); err != nil {
		return err
	}
	fmt.Printf("%-36s %9s %9s %6s  %s\n", "", "forward", "HAProxy", "ratio", "target")
	chain, err := b.haproxy(ctx, b.server)
	if err != nil {
		return err
	}
	var forward string
	// The command runs on n1, so entering at n2 adds a hop.
	for i, entry := range []string{"n1", "n2"} {
		if chain, err = b.haproxy(ctx, chain); err != nil {
			return err
		}
		if forward, err = b.forward(ctx, entry); err != nil {
			return err
		}
		if err := compare(fmt.Sprintf("%d hops: new connection, µs", i+2), "at most 3", setupTime, forward, chain); err != nil {
			return err
		}
		if err := compare(fmt.Sprintf("%d hops: throughput, MiB/s", i+2), "at least 0.7", throughput, forward, chain); err != nil {
			return err
		}
	}
	return holdOpen(forward, 10_000)
}

func (b *bench) startServer(ctx context.Context) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if err := b.Start(ctx); err != nil {
		return err
	}
	out, err := exec.CommandContext(ctx, b.Binary, "run", "echo", "--addr", b.Node("n1").Admin, "--node", "n1",
		"--ready-tcp", b.server, "--", self, "serve", b.server).CombinedOutput()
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
