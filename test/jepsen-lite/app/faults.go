package app

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

var faults = []Step{
	{"kill-node", "SIGKILL supnode, which its unit starts again", fault, oneHost, signal(nodeProcess, unix.SIGKILL, 0)},
	{"kill-proxy", "SIGKILL the proxy of a node", fault, oneHost, signal(proxyProcess, unix.SIGKILL, 0)},
	{"kill-database", "SIGKILL PostgreSQL", fault, databaseHost, signal(databaseProcess, unix.SIGKILL, 0)},
	{"kill-replica", "SIGKILL the web app on a host", fault, oneHost, signal(webProcess, unix.SIGKILL, 0)},
	{"term-node", "stop supnode gracefully, and start it again", fault, oneHost, signal(nodeProcess, unix.SIGTERM, 0)},
	{"pause-node", "SIGSTOP supnode", fault, oneHost, signal(nodeProcess, unix.SIGSTOP, unix.SIGCONT)},
	{"pause-host", "freeze all processes of a host", fault, oneHost, (*world).pauseHost},
	{"replica-hangs", "SIGSTOP the web app on a host", fault, oneHost, signal(webProcess, unix.SIGSTOP, unix.SIGCONT)},
	{"replica-fails", "the web app on a host answers 500", fault, oneHost, signal(webProcess, unix.SIGUSR1, unix.SIGUSR2)},
	{"site-fails", "all replicas answer 500, except to their probes", fault, allHosts, signal(webProcess, unix.SIGHUP, unix.SIGUSR2)},
	{"partition-host", "cut a host off from the others, but not from visitors", fault, oneHost, drop("forward", "ip saddr HOST", "ip daddr HOST")},
	{"partition-one-way", "drop the packets from other hosts to a host", fault, oneHost, drop("forward", "ip daddr HOST")},
	{"partition-link", "cut only the link between n1 and n2", fault, noHost, drop("forward", "ip saddr != 10.0.0.3 ip daddr != 10.0.0.3")},
	{"partition-all", "cut all hosts off from each other", fault, noHost, drop("forward", "")},
	{"power-cut", "cut the power of a host, which loses its page cache", fault, oneHost, (*world).cutPower},
	{"power-cut-all", "cut the power of all hosts", fault, allHosts, (*world).cutPower},
	{"disk-slow", "writes of a host wait for up to 300 ms", fault, oneHost, (*world).slowDisk},
	{"disk-full", "fill the disk of a host", fault, oneHost, (*world).fillDisk},
	{"firewall-reload", "flush the rules of a host, as a reload of nftables does", fault, oneHost, (*world).reloadFirewall},
	{"dead-registry", "the image registry does not answer", fault, noHost, drop("input", "tcp dport 5000")},
	{"dead-dns", "the name server does not answer", fault, noHost, drop("input", "udp dport 53", "tcp dport 53")},
}

// signal returns a fault that sends begin to a host's matching processes. It sends end later or, if that
// is zero, waits for the exit.
func signal(pattern *regexp.Regexp, begin, end unix.Signal) func(*world, *host, time.Duration) error {
	return func(w *world, h *host, hold time.Duration) error {
		pids := h.processes(pattern)
		if len(pids) == 0 {
			w.print("%-8s %s has no process that matches %s", "missed", h.name, pattern)
			return nil
		}
		for _, pid := range pids {
			_ = unix.Kill(pid, begin) // another fault may have ended it
		}
		if end == 0 {
			return w.retry(func() error {
				if slices.Contains(h.processes(pattern), pids[0]) {
					return fmt.Errorf("process %d has not exited", pids[0])
				}
				return nil
			})
		}
		w.sleep(hold)
		for _, pid := range h.processes(pattern) {
			_ = unix.Kill(pid, end)
		}
		return nil
	}
}

// drop returns a fault in which the router drops the matching packets at a hook of nftables.
func drop(hook string, matches ...string) func(*world, *host, time.Duration) error {
	return func(w *world, h *host, hold time.Duration) error {
		table, rules := fmt.Sprint("table ip fault", rand.Uint64()), strings.Join(matches, " drop; ")+" drop;"
		if h != nil {
			rules = strings.ReplaceAll(rules, "HOST", h.addr)
		}
		if _, err := shell(w.ctx, `nft "$1 { chain c { type filter hook $2 priority 0; $3 }; }"`, table, hook, rules); err != nil {
			return err
		}
		w.sleep(hold)
		_, err := shell(w.ctx, "nft delete "+table)
		return err
	}
}

func (w *world) pauseHost(h *host, hold time.Duration) error {
	if err := h.setPaused("1"); err != nil {
		return err
	}
	w.sleep(hold)
	return h.setPaused("0")
}

func (w *world) cutPower(h *host, hold time.Duration) error {
	if err := h.powerOff(w.ctx); err != nil || !w.sleep(hold) {
		return err
	}
	return h.powerOn(w.ctx)
}

func (w *world) slowDisk(h *host, hold time.Duration) error {
	pause := func() error {
		w.sleep(300 * time.Millisecond)
		return nil
	}
	for end := w.now() + hold; w.now() < end && w.sleep(20*time.Millisecond); {
		if err := h.stallDisk(pause); err != nil {
			return err
		}
	}
	return nil
}

func (w *world) fillDisk(h *host, hold time.Duration) error {
	if err := h.setFull(true); err != nil {
		return err
	}
	w.sleep(hold)
	return h.setFull(false)
}

func (w *world) reloadFirewall(h *host, _ time.Duration) error {
	// The node repairs its rules within this time. That interrupts containers, and belongs to the fault.
	defer w.sleep(20 * time.Second)
	return h.ifOn(func() error {
		_, err := shell(w.ctx, "nsenter --target $1 --net nft flush ruleset", h.pid())
		return err
	})
}
