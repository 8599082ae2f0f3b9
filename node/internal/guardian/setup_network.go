//go:build linux

package guardian

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/supnode/supnode/internal/container/podman"
	"github.com/supnode/supnode/internal/container/privatenet"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	sup "github.com/supnode/supnode/supervisor"
)

// A private container waits in an OCI hook, before its program starts, until the node has entered its
// network, installed the firewall rules, opened the listener for its siblings' addresses and written its
// hosts file. The hook reads the node's verdict from a FIFO, so a restart in place does not disturb it.

const (
	// listedWithin bounds the wait until Network.Siblings knows of a private container.
	listedWithin = 30 * time.Second
	// hostsRetry is the pause after a failure to write a hosts file.
	hostsRetry = time.Second
)

func (r *Runner) networkDir(spawn agent.Spawn) privatenet.Dir {
	return privatenet.Dir(filepath.Join(r.record.SocketDir(), "private", string(r.containerID(spawn))+".net"))
}

// prepareNetwork creates the files of a private container. releaseContainer removes them.
func (r *Runner) prepareNetwork(spawn agent.Spawn, c *podman.Container) error {
	p := Program(c.Program)
	if err := p.checkNetwork(r.config); err != nil || !p.isPrivate() {
		return err
	}
	dir := r.networkDir(spawn)
	c.Hooks, c.Hosts = string(dir), dir.Hosts()
	return dir.Create()
}

// serveNetwork sets up the network of a private container, unless that was done before a restart in
// place. It then serves the names of its siblings until the network is closed.
func (r *Runner) serveNetwork(t *task) {
	if t.program.isMapped() && t.network != nil {
		r.serveMappedPort(t)
	}
	if !t.program.isPrivate() {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	t.network = cmp.Or(t.network, &privateNetwork{})
	t.network.cancel = cancel
	socket := t.network.socket
	r.work.Go(func() {
		if socket == nil {
			if r.setUpNetwork(ctx, t) == nil {
				return
			}
		} else if err := r.resumeSockets(ctx, t, socket); err != nil {
			r.config.Logger.Warn("cannot resume a private network; restart the container", "child", t.spawn.Key.String(), "error", err)
		}
		r.followSiblings(ctx, t.spawn)
	})
}

// resumeSockets is serveSockets after a restart in place.
func (r *Runner) resumeSockets(ctx context.Context, t *task, socket inplace.Socket) error {
	r.networkGate.RLock()
	defer r.networkGate.RUnlock()
	return r.serveSockets(ctx, t, socket)
}

// serveSockets serves a container's listener and its resolver until ctx is done, and then closes them,
// because open sockets keep the network namespace alive.
func (r *Runner) serveSockets(ctx context.Context, t *task, socket inplace.Socket) error {
	remove := r.config.Network.ServeSiblings(t.spawn.Key, socket)
	r.work.Go(func() { <-ctx.Done(); remove() })
	namespace, err := privatenet.NamespaceOf(socket)
	if err != nil {
		return err
	}
	defer namespace.Close()
	udp, tcp := t.network.dnsUDP, t.network.dnsTCP // only this goroutine sets them
	enterErr := inNetwork(namespace, func() {
		if udp == nil {
			udp, tcp, err = privatenet.ListenDNS()
		}
		err = cmp.Or(err, privatenet.RouteReplies())
	})
	if udp != nil {
		r.mu.Lock()
		t.network.dnsUDP, t.network.dnsTCP = udp, tcp
		r.mu.Unlock()
		remove := r.config.Network.ServeDNS(r.networkDir(t.spawn).Hosts(), udp, tcp)
		r.work.Go(func() { <-ctx.Done(); remove() })
	}
	return cmp.Or(enterErr, err)
}

// followSiblings adds new siblings to a container's hosts file until ctx is done.
func (r *Runner) followSiblings(ctx context.Context, spawn agent.Spawn) {
	ctx = health.WithTasks(ctx, r.config.Failures)
	var written []string
	for warned := false; ctx.Err() == nil; {
		names, _, outdated := r.config.Network.Siblings(spawn.Key, spawn.Inc)
		var retry <-chan time.Time
		var err error
		if !slices.Equal(names, written) {
			err = r.networkDir(spawn).AddHosts(names)
			if err == nil {
				written = names
			} else {
				retry = time.After(hostsRetry)
			}
			if err != nil && !warned && ctx.Err() == nil {
				r.config.Logger.Warn("cannot add siblings to a hosts file; retrying", "child", spawn.Key.String(), "error", err)
			}
			warned = err != nil
		}
		health.Report(ctx, "update the hosts file of "+spawn.Key.String(), err)
		select {
		case <-outdated:
		case <-retry:
		case <-ctx.Done():
		}
	}
}

// setUpNetwork waits for the hook and gives it the verdict. It returns nil if the start must fail.
func (r *Runner) setUpNetwork(ctx context.Context, t *task) inplace.Socket {
	names, listErr := r.awaitListed(ctx, t)
	for poll.Sleep(ctx, launchPoll) {
		if socket, done := r.answerHook(ctx, t, names, listErr); done {
			if r.config.Keeper != nil {
				r.inLoop(func() { r.recordTask(t) })
			}
			return socket
		}
	}
	return nil
}

// awaitListed returns the names of a container's siblings once other nodes would accept its connections.
func (r *Runner) awaitListed(ctx context.Context, t *task) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, listedWithin)
	defer cancel()
	for {
		names, listed, outdated := r.config.Network.Siblings(t.spawn.Key, t.spawn.Inc)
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

// answerHook sets up the network and lets the hook proceed, unless err reports an earlier failure. done
// is false if the hook is not waiting yet.
func (r *Runner) answerHook(ctx context.Context, t *task, names []string, err error) (socket inplace.Socket, done bool) {
	r.networkGate.RLock()
	defer r.networkGate.RUnlock()
	dir := r.networkDir(t.spawn)
	hook := dir.WaitingHook()
	if hook == nil {
		return nil, false
	}
	defer hook.Close()
	if err == nil {
		socket, err = r.enterNetwork(ctx, t, dir, names)
	}
	r.mu.Lock()
	t.network.socket, t.network.failed = socket, err
	r.mu.Unlock()
	if err == nil {
		hook.Proceed()
	}
	return socket, true
}

// enterNetwork installs the rules, the hosts file and the listeners in a container's network namespace.
func (r *Runner) enterNetwork(ctx context.Context, t *task, dir privatenet.Dir, names []string) (socket inplace.Socket, err error) {
	// Podman has not reported conmon yet. Of the task's processes, only the container's first has PID 1.
	processes := r.processes(t)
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
	ownNames := []string{t.program.Hostname}
	if id := string(t.spawn.Key.Child); slices.Contains(names, id) { // so that it can listen at its name
		ownNames = append(ownNames, id)
	}
	enterErr := inNetwork(namespace, func() {
		var addr netip.Addr
		if addr, err = bridgeAddr(); err == nil {
			socket, err = dir.SetUp(ctx, privatenet.Container{
				Addr: addr, Names: ownNames, Siblings: names,
				IsInternal: t.program.Network == sup.NetworkInternal, NameServers: t.program.DNS,
			})
		}
		if err != nil {
			return
		}
		err = r.serveSockets(ctx, t, socket)
		if err := privatenet.InstallGate(ctx); err != nil { // the kernel may lack NFQUEUE
			r.config.Logger.Warn("connections to siblings may succeed before those listen", "child", t.spawn.Key.String(), "error", err)
		}
	})
	return socket, cmp.Or(enterErr, err)
}

// networkFailure explains why a private container must not run, or returns "".
func (r *Runner) networkFailure(t *task, launched bool) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch n := t.network; {
	case n == nil:
	case n.failed != nil:
		return "cannot set up the private network: " + n.failed.Error()
	case launched && n.socket == nil:
		return "cannot set up the private network: Podman did not run the hook"
	}
	return ""
}
