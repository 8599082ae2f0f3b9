//go:build linux

package guardian

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/supnode/supnode/internal/container/podman"
	"github.com/supnode/supnode/internal/container/privatenet"
	"github.com/supnode/supnode/internal/host/inplace"
)

// The port of a container with port and container_port is a listener of the node, which the proxy serves. Podman would
// forward it with rules that the host's firewall does not see.

func (p Program) isMapped() bool { return p.ContainerPort != 0 && !p.isPrivate() }

// openMappedPort opens the host's port of a container that has been launched.
func (r *Runner) openMappedPort(t *task) error {
	if !t.program.isMapped() || r.config.Network == nil {
		return nil
	}
	_, err := r.inContainer(t, func() (*net.TCPConn, error) { return nil, privatenet.RouteReplies() })
	if errors.Is(err, podman.ErrNotRunning) { // its exit is reported
		return nil
	} else if err != nil {
		return err
	}
	l, err := net.Listen("tcp4", ":"+t.program.Env[envHostPort])
	if err != nil {
		return fmt.Errorf("cannot open the container's port: %w", err)
	}
	r.mu.Lock()
	t.network = &privateNetwork{socket: l.(inplace.Socket)}
	r.mu.Unlock()
	r.serveMappedPort(t)
	return nil
}

// serveMappedPort serves the port until the task's network is closed.
func (r *Runner) serveMappedPort(t *task) {
	ctx, cancel := context.WithCancel(context.Background())
	t.network.cancel = cancel
	remove := r.config.Network.ServeMappedPort(t.spawn.Key, t.spawn.Inc, t.network.socket)
	r.work.Go(func() { <-ctx.Done(); remove() })
}
