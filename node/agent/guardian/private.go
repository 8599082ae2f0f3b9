//go:build linux

package guardian

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/inplace"
	"github.com/supnode/supnode/internal/podman"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/internal/privatenet"
	"github.com/supnode/supnode/node/agent"
	"github.com/supnode/supnode/node/agent/guardian/internal/proc"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// A private container waits in an OCI hook, before its program starts, until the node has entered its
// network, installed the rules, opened the listener for its siblings' addresses and written its hosts
// file. The hook reads the node's verdict from a FIFO, so a restart in place does not disturb it.

const (
	// listedWithin bounds the wait for the table that lists a private container.
	listedWithin = 30 * time.Second
	// hostsRetry is the pause after a failure to write a hosts file.
	hostsRetry = time.Second
)

// privateNetwork is the network of a private container. Its sockets and failed are guarded by Runner.mu.
type privateNetwork struct {
	cancel context.CancelFunc
	socket inplace.Socket // nil until the network is set up
	failed error          // why the setup failed

	// The sockets of its name server. They are nil if a release before format 7 has set it up.
	dnsUDP, dnsTCP *os.File
}

// nameServer is the part of a Network that answers lookups. It is separate because Network is released API.
type nameServer interface {
	ServeDNS(hosts string, udp, tcp *os.File) (remove func())
}

// taskHolder is the part of a Network that collects the failures of its loops. It is separate for the same reason.
type taskHolder interface {
	Tasks() *health.Tasks
}

func (p Program) isPrivate() bool { return p.Network == sup.NetworkPrivate }

func (p Program) ownNetwork() bool { return p.ContainerPort != 0 || p.isPrivate() }

// checkNetwork returns an error if the node cannot give a container its network.
func (p Program) checkNetwork(c Config) error {
	switch _, resolves := c.Network.(nameServer); {
	case !p.isPrivate():
		return nil
	case !resolves:
		return errors.New("this node does not support network: private")
	}
	return privatenet.Check()
}

func (r *Runner) networkDir(a agent.Spawn) privatenet.Dir {
	return privatenet.Dir(filepath.Join(r.record.SocketDir(), "private", string(r.containerID(a))+".net"))
}

// prepareNetwork creates the files of a private container. releaseContainer removes them.
func (r *Runner) prepareNetwork(a agent.Spawn, c *podman.Container) error {
	p := Program(c.Program)
	if err := p.checkNetwork(r.config); err != nil || !p.isPrivate() {
		return err
	}
	dir := r.networkDir(a)
	c.Hooks, c.Hosts = string(dir), dir.Hosts()
	return dir.Create()
}

// hostname returns the host name of a private container, which an earlier release may have launched.
func (r *Runner) hostname(a agent.Spawn, p Program) string {
	return cmp.Or(p.Hostname, string(r.containerID(a)))
}

// serveNetwork sets up the network of a private container, unless that was done before a restart in
// place. It then serves the names of its siblings until the network is closed.
func (r *Runner) serveNetwork(c *task) {
	if !c.program.isPrivate() {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	c.network = cmp.Or(c.network, &privateNetwork{})
	c.network.cancel = cancel
	socket := c.network.socket
	r.work.Go(func() {
		if socket == nil {
			if r.setUpNetwork(ctx, c) == nil {
				return
			}
		} else if err := r.resumeSockets(ctx, c, socket); err != nil {
			r.config.Logger.Warn("cannot resume a private network; restart the container", "child", c.spawn.Key.String(), "error", err)
		}
		r.followSiblings(ctx, c.spawn)
	})
}

// resumeSockets is serveSockets after a restart in place.
func (r *Runner) resumeSockets(ctx context.Context, c *task, socket inplace.Socket) error {
	r.networkGate.RLock()
	defer r.networkGate.RUnlock()
	return r.serveSockets(ctx, c, socket)
}

// serveSockets serves a container's listener and its resolver until ctx is done, when they must release
// the namespace. It routes replies after a restart in place too, because earlier releases did not.
func (r *Runner) serveSockets(ctx context.Context, c *task, socket inplace.Socket) error {
	remove := r.config.Network.ServeSiblings(c.spawn.Key.Supervisor, socket)
	r.work.Go(func() { <-ctx.Done(); remove() })
	namespace, err := privatenet.NamespaceOf(socket)
	if err != nil {
		return err
	}
	defer namespace.Close()
	udp, tcp := c.network.dnsUDP, c.network.dnsTCP // only this goroutine sets them
	failed := inNetwork(namespace, func() {
		if udp == nil {
			udp, tcp, err = privatenet.ListenDNS()
		}
		err = cmp.Or(err, privatenet.RouteReplies())
	})
	if udp != nil {
		r.mu.Lock()
		c.network.dnsUDP, c.network.dnsTCP = udp, tcp
		r.mu.Unlock()
		remove := r.config.Network.(nameServer).ServeDNS(r.networkDir(c.spawn).Hosts(), udp, tcp)
		r.work.Go(func() { <-ctx.Done(); remove() })
	}
	return cmp.Or(failed, err)
}

// followSiblings adds new siblings to a container's hosts file until ctx is done.
func (r *Runner) followSiblings(ctx context.Context, a agent.Spawn) {
	if holder, ok := r.config.Network.(taskHolder); ok {
		ctx = health.WithTasks(ctx, holder.Tasks())
	}
	var written []string
	for warned := false; ctx.Err() == nil; {
		names, _, outdated := r.config.Network.Siblings(a.Key, a.Inc)
		var retry <-chan time.Time
		var err error
		if !slices.Equal(names, written) {
			err = r.networkDir(a).AddHosts(names)
			if err == nil {
				written = names
			} else if retry = time.After(hostsRetry); !warned && ctx.Err() == nil {
				r.config.Logger.Warn("cannot add siblings to a hosts file; retrying", "child", a.Key.String(), "error", err)
			}
			warned = err != nil
		}
		health.Report(ctx, "update the hosts file of "+a.Key.String(), err)
		select {
		case <-outdated:
		case <-retry:
		case <-ctx.Done():
		}
	}
}

func (n *privateNetwork) close() {
	if n != nil {
		n.cancel()
	}
}

// setUpNetwork waits for the hook and gives it the verdict. It returns nil if the start must fail.
func (r *Runner) setUpNetwork(ctx context.Context, c *task) inplace.Socket {
	names, unlisted := r.awaitListed(ctx, c)
	for poll.Sleep(ctx, launchPoll) {
		if socket, done := r.answerHook(ctx, c, names, unlisted); done {
			return socket
		}
	}
	return nil
}

// awaitListed returns the names of a container's siblings once other nodes would accept its connections.
func (r *Runner) awaitListed(ctx context.Context, c *task) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, listedWithin)
	defer cancel()
	for {
		names, listed, outdated := r.config.Network.Siblings(c.spawn.Key, c.spawn.Inc)
		if listed {
			return names, nil
		}
		select {
		case <-outdated:
		case <-ctx.Done():
			return nil, fmt.Errorf("the node did not learn the container's siblings within %s", listedWithin)
		}
	}
}

// answerHook does nothing unless the hook is waiting.
func (r *Runner) answerHook(ctx context.Context, c *task, names []string, err error) (socket inplace.Socket, done bool) {
	r.networkGate.RLock()
	defer r.networkGate.RUnlock()
	dir := r.networkDir(c.spawn)
	hook := dir.WaitingHook()
	if hook == nil {
		return nil, false
	}
	defer hook.Close()
	if err == nil {
		socket, err = r.enterNetwork(ctx, c, dir, names)
	}
	r.mu.Lock()
	c.network.socket, c.network.failed = socket, err
	r.mu.Unlock()
	if err == nil {
		hook.Proceed()
	}
	return socket, true
}

func (r *Runner) enterNetwork(ctx context.Context, c *task, dir privatenet.Dir, names []string) (socket inplace.Socket, err error) {
	// Podman has not reported conmon yet. Of the task's processes, only the container's first has PID 1.
	processes := r.processes(c)
	i := slices.IndexFunc(processes, func(pid int) bool { return proc.NamespacePID(pid) == 1 })
	if i < 0 {
		return nil, podman.ErrNotRunning
	}
	namespace, err := os.Open(proc.Path(processes[i], "ns/net"))
	if err != nil {
		return nil, err
	}
	defer namespace.Close()
	theirs, _ := namespace.Stat()
	if ours, err := os.Stat("/proc/thread-self/ns/net"); err != nil || theirs == nil || os.SameFile(ours, theirs) {
		return nil, errors.New("the container has no network of its own") // the rules would cut off the host
	}
	own := []string{r.hostname(c.spawn, c.program)}
	if id := string(c.spawn.Key.Child); slices.Contains(names, id) { // so that it can listen at its name
		own = append(own, id)
	}
	failed := inNetwork(namespace, func() {
		var addr netip.Addr
		if addr, err = bridgeAddr(); err == nil {
			socket, err = dir.SetUp(ctx, addr, own, names)
		}
		if err != nil {
			return
		}
		err = r.serveSockets(ctx, c, socket)
		if err := privatenet.InstallGate(ctx); err != nil { // the kernel may lack NFQUEUE
			r.config.Logger.Warn("connections to siblings may succeed before those listen", "child", c.spawn.Key.String(), "error", err)
		}
	})
	return socket, cmp.Or(failed, err)
}

// networkFailure explains why a private container must not run, or returns "".
func (r *Runner) networkFailure(c *task, launched bool) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch n := c.network; {
	case n == nil:
	case n.failed != nil:
		return "cannot set up the private network: " + n.failed.Error()
	case launched && n.socket == nil:
		return "cannot set up the private network: Podman did not run the hook"
	}
	return ""
}

// dialService is dialPort for traffic. It cannot reach the loopback ports of a private container.
func (r *Runner) dialService(ctx context.Context, c *task, port int, maxAge time.Duration) (*net.TCPConn, error) {
	if !c.program.isPrivate() {
		return r.dialPort(ctx, c, port, maxAge)
	}
	conn, err := r.inContainer(c, func() (*net.TCPConn, error) {
		addr, err := bridgeAddr()
		if err != nil {
			return nil, err
		}
		return privatenet.Dial(ctx, netip.AddrPortFrom(addr, uint16(port)))
	})
	if errors.Is(err, unix.ECONNREFUSED) {
		err = r.closedPortError(c, port, "the command is not listening on 0.0.0.0:%d in its container")
	}
	return conn, err
}
