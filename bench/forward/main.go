// Command forward compares `supnode forward` and published ports with a chain of as many HAProxy
// processes in TCP mode, compares routes with nginx and Caddy, and checks the limits of both. The stage
// rules measures a route with a password, and one that compresses. The
// arguments select stages. See bench/README.md.
//
// In the stage routes, the clients share the cores with the proxies, and send one request after another. All proxies
// reuse connections, set X-Forwarded-* and have the same ECDSA certificate. The route and Caddy write their default
// access logs to files, and nginx writes none.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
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
	// BenchmarkNames in test/e2e/containers runs this in the network of a container.
	if len(os.Args) == 5 && os.Args[1] == "compare" {
		if err := compareBoth(os.Args[2], "at most 2", "at least 0.8", os.Args[3], os.Args[4]); err != nil {
			log.Fatal(err)
		}
		return
	}
	binary := flag.String("binary", "", "supnode binary (default: build it)")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, *binary, flag.Args()); err != nil {
		log.Fatal(err)
	}
}

type bench struct {
	*cluster.Cluster
	server   string     // address of the command
	publish  []string   // its published addresses, one for each node
	idlePort string     // the published address of the stage "idle"
	web      []webAddrs // those of each node
	proxies  sync.WaitGroup
}

var stages = map[string]func(*bench, context.Context) error{
	"proxy": (*bench).proxyMemory, "open": (*bench).holdPublished, "haproxy": (*bench).compareWithHAProxy,
	"saturate": (*bench).saturate, "routes": (*bench).routes, "sticky": (*bench).sticky, "idle": (*bench).idle,
	"rules": (*bench).rules,
}

func run(ctx context.Context, binary string, names []string) error {
	if len(names) == 0 {
		names = []string{"proxy", "open", "haproxy", "saturate", "routes", "sticky", "rules", "idle"} // memory first, while the heaps are small
	}
	for _, name := range names {
		if stages[name] == nil {
			return fmt.Errorf("unknown stage %q; choose from proxy, open, haproxy, saturate, routes, sticky, rules and idle", name)
		}
	}
	dir, err := os.MkdirTemp("", "supnode-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if binary == "" {
		if binary, err = cluster.Build(dir, false); err != nil {
			return err
		}
	}
	c, err := cluster.New(cluster.Config{Binary: binary, Dir: dir, Nodes: 3, FastFailover: "loopback", Allow: []string{"/**"}, Secrets: true,
		Timing: history.Timing{H: 500 * time.Millisecond, TTL: 3 * time.Second}})
	if err != nil {
		return err
	}
	defer c.Close()
	b := &bench{Cluster: c, server: machine.Addr(), publish: machine.Addrs(3), idlePort: machine.Addr()}
	defer b.proxies.Wait()
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	if err := b.startServer(ctx); err != nil {
		return err
	}
	for _, name := range names {
		err = errors.Join(err, stages[name](b, ctx))
	}
	if err != nil {
		for _, name := range b.Names() {
			log.Printf("---- the log of %s:\n%s", name, b.Node(name).Tail(15))
		}
	}
	return err
}

func (b *bench) compareWithHAProxy(ctx context.Context) error {
	if _, err := exec.LookPath("haproxy"); err != nil {
		return fmt.Errorf("install the haproxy package: %w", err)
	}
	ctx, stopProxies := context.WithCancel(ctx)
	defer stopProxies()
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
	return holdOpen("forward", []string{forward}, func() error { return nil })
}

func compareBoth(name, setupTarget, throughputTarget, ours, haproxy string) error {
	if err := compare(name+"-hop: new connection, µs", setupTarget, setupTime, ours, haproxy); err != nil {
		return err
	}
	return compare(name+"-hop: throughput, MiB/s", throughputTarget, throughput, ours, haproxy)
}

func (b *bench) startServer(ctx context.Context) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if err := b.configureRoutes(); err != nil {
		return err
	}
	if err := b.Start(ctx); err != nil {
		return err
	}
	return b.apply(ctx, fmt.Sprintf(`{name: echo, children: [{id: main, selector: {node: n1}, command: %q, args: [serve, %q],
  ready: {tcp: %[2]q}, port: %s, publish: [{listen: %q, nodes: [n1]}, {listen: %q, nodes: [n2]}, {listen: %q, nodes: [n3]}]}]}`,
		self, b.server, portOf(b.server), b.publish[0], b.publish[1], b.publish[2]))
}

func (b *bench) apply(ctx context.Context, manifest string) error {
	return b.cli(ctx, manifest, "apply", "-", "--timeout", "5m")
}

func (b *bench) cli(ctx context.Context, input string, args ...string) error {
	cmd := exec.CommandContext(ctx, b.Binary, append(args, "--addr", b.Node("n1").Admin)...)
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", args[0], err, out)
	}
	return nil
}

func (b *bench) forward(ctx context.Context, entry string) (addr string, err error) {
	addr = machine.Addr()
	return addr, b.proxy(ctx, addr, b.Binary, "forward", addr, "echo/main:"+portOf(b.server), "--addr", b.Node(entry).Admin)
}

func (b *bench) haproxy(ctx context.Context, next string) (addr string, err error) {
	addr = machine.Addr()
	file := filepath.Join(b.Dir, strings.ReplaceAll(addr, ":", "-")+".cfg")
	if err := os.WriteFile(file, fmt.Appendf(nil, haproxyConfig, addr, next), 0o600); err != nil {
		return "", err
	}
	return addr, b.proxy(ctx, addr, "haproxy", "-f", file)
}

// startProgram runs a program until ctx is done, and returns its PID.
func (b *bench) startProgram(ctx context.Context, args ...string) (int, error) {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env, cmd.Stderr = []string{"HOME=" + b.Dir}, os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // nginx must stop its workers
	cmd.WaitDelay = 5 * time.Second
	// supnode's proxy has its own session too, and Linux may share the CPU by session.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	b.proxies.Go(func() { _ = cmd.Wait() })
	return cmd.Process.Pid, nil
}

// proxy runs a program until ctx is done, and returns once addr leads to the server.
func (b *bench) proxy(ctx context.Context, addr string, args ...string) error {
	if _, err := b.startProgram(ctx, args...); err != nil {
		return err
	}
	return cluster.Until(ctx, args[0], func(context.Context) error {
		_, err := setupTime(addr)
		return err
	})
}
