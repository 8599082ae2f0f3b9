package ports

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/platform/proxy"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// methodPorts asks a node about listen addresses: []sup.ListenAddr → []portStatus.
const methodPorts = "ports"

const (
	portsTimeout  = time.Second
	maxPortsAsked = 1 << 16
)

// portStatus tells whether a node listens on an address or could do so.
type portStatus struct {
	Open    bool   `cbor:"1,keyasint,omitempty"`
	Problem string `cbor:"2,keyasint,omitempty"`
	InUse   bool   `cbor:"3,keyasint,omitempty"` // the problem is another listener

	Samples []proxy.Sample `cbor:"860,keyasint,omitempty" since:"7"`
}

func (p *Publisher) registerHandlers() {
	service.Handle(p.host, methodPorts, service.Role(sup.RoleViewer),
		func(_ context.Context, _ sup.NodeName, addrs []sup.ListenAddr) (any, error) {
			return p.localStatus(addrs[:min(len(addrs), maxPortsAsked)]), nil
		})
}

func (p *Publisher) localStatus(addrs []sup.ListenAddr) []portStatus {
	list, t := make([]portStatus, len(addrs)), p.table.load()
	for i, listen := range addrs {
		p.mu.Lock()
		err, tried := p.binds[listen]
		p.mu.Unlock()
		if tried = tried && t.listens(listen, p.peers.Name); !tried {
			err = p.probe(listen)
		}
		if !tried && errors.Is(err, syscall.EADDRINUSE) && p.routesYield != nil && p.routesYield(listen.Port()) {
			err = nil
		}
		list[i] = statusOf(tried, err)
		if list[i].Open {
			list[i].Samples = p.Proxy.PortSamples(string(listen), time.Now())
		}
	}
	return list
}

func statusOf(listening bool, err error) portStatus {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return portStatus{Problem: errno.Error(), InUse: errno == syscall.EADDRINUSE}
	} else if err != nil {
		return portStatus{Problem: err.Error()}
	}
	return portStatus{Open: listening}
}

var errBound = errors.New("bound")

// probe binds an address without listening, so that nodes that share a host do not collide.
func (p *Publisher) probe(listen sup.ListenAddr) error {
	addr := listen.AddrPort()
	if !addr.IsValid() {
		return errors.New("invalid address")
	}
	_, err := p.bind(listen, net.ListenConfig{Control: func(network, _ string, socket syscall.RawConn) error {
		ip := addr.Addr().As16()
		var to syscall.Sockaddr = &syscall.SockaddrInet6{Port: int(addr.Port()), Addr: ip}
		if network == "tcp4" {
			to = &syscall.SockaddrInet4{Port: int(addr.Port()), Addr: [4]byte(ip[12:])}
		}
		result := errBound
		_ = socket.Control(func(fd uintptr) { // it was just created
			if err := syscall.Bind(int(fd), to); err != nil {
				result = err
			}
		})
		return result
	}})
	if errors.Is(err, errBound) {
		return nil
	}
	return err
}

// survey asks live nodes about the ports on which they should listen. Silent nodes are omitted.
func (p *Publisher) survey(ctx context.Context, t fsm.Services) map[sup.NodeName]map[sup.ListenAddr]portStatus {
	ctx, cancel := context.WithTimeout(ctx, p.peers.Port.Timeout(portsTimeout))
	defer cancel()
	asked := map[sup.NodeName][]sup.ListenAddr{}
	for _, port := range t.Ports {
		for _, node := range port.Nodes {
			asked[node] = append(asked[node], port.Listen)
		}
	}
	nodes := slices.DeleteFunc(slices.Clone(t.Nodes), func(n fsm.ServiceNode) bool { return !n.Live || len(asked[n.Name]) == 0 })
	lists := peers.FanOut(nodes, func(n fsm.ServiceNode) (list []portStatus) {
		if n.Name == p.peers.Name {
			return p.localStatus(asked[n.Name])
		}
		if p.peers.Port.Call(ctx, n.Addr, n.Name, methodPorts, asked[n.Name], &list) != nil {
			return nil
		}
		return list
	})
	answers := map[sup.NodeName]map[sup.ListenAddr]portStatus{}
	for i, n := range nodes {
		answers[n.Name] = map[sup.ListenAddr]portStatus{}
		for j := range min(len(lists[i]), len(asked[n.Name])) {
			answers[n.Name][asked[n.Name][j]] = lists[i][j]
		}
	}
	return answers
}

// CheckPorts returns a problem if a node cannot listen on one of the new ports. It retries for a
// moment, because the listeners of a child that was just removed close in the background.
func (p *Publisher) CheckPorts(ctx context.Context, added fsm.Services) *sup.Problem {
	for deadline := time.Now().Add(portsTimeout); ; {
		problem, inUse := p.checkPortsOnce(ctx, added)
		if !inUse || time.Now().After(deadline) {
			return problem
		}
		if !poll.Sleep(ctx, bindRetry) {
			return problem
		}
	}
}

func (p *Publisher) checkPortsOnce(ctx context.Context, added fsm.Services) (problem *sup.Problem, inUse bool) {
	answers := p.survey(ctx, added)
	for _, port := range added.Ports {
		// The listener may be ours: at another IP address of the port, or on a node that shares the host.
		ours := slices.ContainsFunc(p.table.load().Ports, func(s fsm.Service) bool { return s.Listen.Port() == port.Listen.Port() })
		for _, node := range port.Nodes {
			if s := answers[node][port.Listen]; s.Problem != "" && !(s.InUse && ours) {
				return sup.InvalidSpec([]sup.FieldError{{Location: "publish",
					Message: fmt.Sprintf("node %s cannot listen on %s: %s", node, port.Listen, s.Problem)}}), s.InUse
			}
		}
	}
	return nil, false
}

// Ports returns the status of the published ports in this node's table.
func (p *Publisher) Ports(ctx context.Context) []sup.PortInfo {
	t := p.table.load()
	answers := p.survey(ctx, t.Services)
	list := []sup.PortInfo{}
	for _, port := range t.Ports {
		info := sup.PortInfo{Listen: port.Listen, Supervisor: port.Owner.Supervisor, Child: port.Owner.Child, Nodes: []sup.NodeName{}}
		for _, b := range port.Backends {
			if b.Ready {
				info.Ready++
			}
		}
		held := map[string]bool{} // nodes that share a host need only one listener
		for _, node := range port.Nodes {
			if answers[node][port.Listen].Open {
				held[hostOf(t.addrs[node])] = true
			}
		}
		for _, node := range port.Nodes {
			if s := answers[node][port.Listen]; s.Open || s.InUse && held[hostOf(t.addrs[node])] {
				info.Nodes = append(info.Nodes, node)
			} else if s.Problem != "" {
				info.Problems = append(info.Problems, sup.NodeReason{Node: node, Reason: s.Problem})
			}
		}
		list = append(list, info)
	}
	return list
}

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	if ip, err := netip.ParseAddr(host); err == nil && ip.IsLoopback() {
		return "localhost"
	}
	return host
}
