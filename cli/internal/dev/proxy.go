package dev

import (
	"fmt"

	"github.com/supnode/supnode/internal/testenv/faultproxy"
)

// anyone represents any caller of a node's advertised address.
const anyone = ""

// proxies carry the traffic between nodes in chaos mode. There is one per pair and direction, so that
// a node can be partitioned. Nodes are configured with the proxies' addresses.
type proxies map[[2]string]*faultproxy.Proxy

// newProxies starts a proxy from each member to each other one, and one from anyone to each.
func newProxies(ms []member) (proxies, error) {
	all := proxies{}
	for _, to := range ms {
		for _, from := range append([]member{{name: anyone}}, ms...) {
			if from.name == to.name {
				continue
			}
			w := &faultproxy.Proxy{Target: to.port, FollowTarget: true}
			if err := w.Start(); err != nil {
				all.close()
				return nil, fmt.Errorf("start proxy to %s: %w", to.name, err)
			}
			all[[2]string{from.name, to.name}] = w
		}
	}
	return all, nil
}

// addr returns the address at which one node dials another, or a node's advertised address.
func (ws proxies) addr(from, to string) string {
	if from == to {
		from = anyone
	}
	return ws[[2]string{from, to}].Addr
}

// cut blocks a node's traffic until join. The shared proxies are blocked too, because their callers
// are unknown.
func (ws proxies) cut(node string) {
	for ends, w := range ws {
		if ends[0] == node || ends[1] == node || ends[0] == anyone {
			hold(w, true)
		}
	}
}

func (ws proxies) join() {
	for _, w := range ws {
		hold(w, false)
	}
}

func (ws proxies) close() {
	for _, w := range ws {
		w.Close()
	}
}

func hold(p *faultproxy.Proxy, held bool) {
	p.There.Set(func(f *faultproxy.Faults) { f.Held = held })
	p.Back.Set(func(f *faultproxy.Faults) { f.Held = held })
}
