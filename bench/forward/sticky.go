package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

// Many short rounds expose all variants to the same changes of the machine's load.
const stickyRounds, stickyTime = 90, 150 * time.Millisecond

var setCookie = regexp.MustCompile(`Set-Cookie: ([^;]+)`)

// sticky compares a sticky route with a plain one on the same node. It uses HTTP, where the cookie weighs most.
func (b *bench) sticky(ctx context.Context) error {
	plain, errPlain := b.routedChild("plain", machine.Addr(), `{hosts: [localhost], tls: "off"}`)
	sticky, errSticky := b.routedChild("sticky", machine.Addr(), `{hosts: [sticky.test], tls: "off", sticky: true}`)
	if err := errors.Join(errPlain, errSticky); err != nil {
		return err
	}
	if err := b.apply(ctx, fmt.Sprintf("{name: web, children: [%s, %s]}", plain, sticky)); err != nil {
		return err
	}
	const head = "GET / HTTP/1.1\r\nHost: %s\r\nCookie: %s\r\n\r\n"
	addr, first := b.web[0]["http"], fmt.Appendf(nil, head, "sticky.test", "session=1")
	var cookie [][]byte
	err := cluster.Until(ctx, "the sticky route", func(context.Context) error {
		return withClients("http", addr, 1, func(clients []*webClient) error {
			clients[0].request = first
			err := clients[0].get()
			cookie = setCookie.FindSubmatch(clients[0].buf)
			return err
		})
	})
	if err != nil || cookie == nil {
		return errors.Join(errors.New("the sticky route has set no cookie"), err)
	}
	route := b.firstNode()
	return compareRequests("http", 0.95, []*variant{
		{name: "plain route", proxy: route, request: fmt.Appendf(nil, head, "localhost", "session=1")},
		{name: "sticky route, with its cookie", proxy: route, request: fmt.Appendf(nil, head, "sticky.test", "session=1; "+string(cookie[1]))},
		{name: "sticky route, without it", proxy: route, request: first},
	})
}

func (b *bench) firstNode() contender { return contender{addrs: b.web[0], pids: b.Node("n1").Proxies} }

// variant is a request to a proxy, with its measurements.
type variant struct {
	name    string
	proxy   contender
	request []byte
	end     []byte    // of the response, unless that is the end of body
	rates   []float64 // of each round
	count   int
	cpu     time.Duration
}

func (v *variant) sample(clients []*webClient) error {
	pids, err := v.proxy.pids()
	if err != nil {
		return err
	}
	before, errBefore := cpuTime(pids)
	began := time.Now()
	times, err := repeat(len(clients), stickyTime, func(i int) error { return clients[i].get() })
	v.rates = append(v.rates, float64(len(times))/time.Since(began).Seconds())
	after, errAfter := cpuTime(pids)
	v.count, v.cpu = v.count+len(times), v.cpu+after-before
	return errors.Join(errBefore, err, errAfter)
}

// compareRequests prints the median ratio of each variant's rate to that of the first in the same round.
func compareRequests(scheme string, target float64, all []*variant) error {
	clients := map[*variant][]*webClient{}
	for _, v := range all {
		for range routeClients {
			c, err := dialWeb(scheme, v.proxy.addrs[scheme])
			if err != nil {
				return err
			}
			defer c.Close()
			c.request, clients[v] = v.request, append(clients[v], c)
			if v.end != nil {
				c.end, c.buf = v.end, make([]byte, 2*pageBytes)
			}
		}
	}
	for round := range stickyRounds {
		for i := range all {
			v := all[(round+i)%len(all)]
			if err := v.sample(clients[v]); err != nil {
				return fmt.Errorf("%s: %w", v.name, err)
			}
		}
	}
	fmt.Printf("%-32s %10s %8s %9s (target: at least %.2f)\n", "", "requests/s", "CPU, µs", "of first", target)
	for _, v := range all {
		var ratios []float64
		for round, rate := range v.rates {
			ratios = append(ratios, rate/all[0].rates[round])
		}
		cpu := float64(v.cpu.Microseconds()) / float64(v.count)
		fmt.Printf("%-32s %10.0f %8.1f %9.3f\n", v.name, median(slices.Clone(v.rates)), cpu, median(ratios))
	}
	return nil
}
