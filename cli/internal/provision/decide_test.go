package provision

import (
	"crypto/x509"
	"fmt"
	"strings"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/expect"
)

// situation returns a running cluster of the nodes nI at 10.0.0.I, and the hosts of a command line.
// A listed member has its files and data, unless its name follows a "+".
func situation(t *testing.T, servers, agents int, line string) Situation {
	s := Situation{dir: "cluster", copies: map[sup.NodeName]Files{}, hasCAKey: true}
	var nodes []Host
	for i := range servers + agents {
		nodes = append(nodes, hostAt(sup.NodeName(fmt.Sprint("n", i+1)), fmt.Sprintf("10.0.0.%d:7101", i+1)))
	}
	if servers > 0 {
		s.Members, s.lastServers = map[sup.NodeName]Member{}, founders(nodes[:servers])
		s.URLs = adminURLs(s.lastServers)
	}
	for i, h := range nodes {
		s.Members[h.Name] = Member{Addr: h.NodeAddr(), Up: true, Server: i < servers}
		config := nodeConfig(Node{Host: h, Server: i < servers}, s.lastServers, sharedSettings{})
		s.copies[h.Name] = Files{string(config), &x509.Certificate{DNSNames: h.certified()}}
	}
	for arg := range strings.FieldsSeq(line) {
		switch arg {
		case "--server":
			s.AsServers = true
		case "--containers":
			s.Containers = new(true)
		default:
			host, err := ParseHost(strings.TrimPrefix(arg, "+"))
			expect.NoError(t, err)
			m, member := s.Members[host.Name]
			h := Inspected{Host: host, Machine: arg, IPs: []string{host.Public()}, CanInstall: true, Packaged: true}
			h.WasSetUp, h.WasElsewhere = member, member && m.Addr != host.NodeAddr()
			if member && arg[0] != '+' {
				h.Files, h.HasData, h.Running = s.copies[h.Name], true, true
			}
			s.Hosts = append(s.Hosts, h)
		}
	}
	return s
}

func describe(d *Decision, err error) string {
	if err != nil {
		return "refused: " + err.Error()
	}
	text := fmt.Sprintf("context: %s\n", strings.Join(d.URLs, " "))
	if d.Partial {
		text += "decide again when the cluster answers\n"
	}
	for _, c := range d.Changes {
		text += fmt.Sprintf("%s: %s\n", c.Name, c)
		if c.MovesFrom != "" {
			text += fmt.Sprintf("    ask before it leaves %s, and test from %v too\n", c.MovesFrom, d.Witnesses)
		}
		if c.Fresh || len(c.edits) > 0 {
			s := Files{Config: c.config}.settings()
			text += fmt.Sprintf("    at %s, servers %v, key %q\n", s.RPC.Advertise, s.Cluster.Servers, s.Secrets.KeyFile)
		}
	}
	for _, warning := range d.Warnings {
		text += "warning: " + warning + "\n"
	}
	return strings.TrimSpace(text)
}

// The expected decisions are in testdata/decisions.txt.
func TestDecide(t *testing.T) {
	const one, three = "n1=10.0.0.1", "n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3"
	type tweak = func(*Situation)
	silent := func(s *Situation) { s.Members = nil }
	member := func(name sup.NodeName, m Member) tweak {
		return func(s *Situation) {
			m.Addr = s.Members[name].Addr
			s.Members[name] = m
		}
	}
	offers := func(podman, restic string) tweak {
		return func(s *Situation) {
			h := &s.Hosts[0]
			h.Missing, h.Podman, h.Restic = []string{"podman", "restic", "nftables"}, podman, restic
		}
	}
	silentWithoutLogins := func(s *Situation) {
		silent(s)
		for i := range s.Hosts {
			s.Hosts[i].WasSetUp, s.Hosts[i].WasElsewhere = false, false
		}
	}
	twoWaiting := func(s *Situation) {
		silent(s)
		s.Hosts[0].Bootstrapping, s.Hosts[1].Bootstrapping = true, true
	}
	outOfReach := func(s *Situation) { // the cluster works, and the hosts still have their addresses
		s.SeenUp = map[sup.NodeName]string{}
		for name, m := range s.Members {
			s.SeenUp[name] = m.Addr
		}
		for i, h := range s.Hosts {
			s.Hosts[i].IPs = append(h.IPs, h.settings().host().Address)
		}
		silent(s)
	}
	// onNoInterface has the first host report an address that it does not have.
	onNoInterface := func(addr string) tweak {
		return func(s *Situation) {
			outOfReach(s)
			s.SeenUp["n1"], s.Hosts[0].IPs = addr, s.Hosts[0].IPs[:1]
		}
	}
	noQuorum := func(s *Situation) {
		outOfReach(s)
		s.SeenUp = nil
	}
	replacedAt := func(addr string, running bool) tweak {
		return func(s *Situation) {
			s.Members["n1"] = Member{Addr: addr, Up: true, Server: true}
			s.Hosts[0].Running = running
		}
	}
	lostServer := Member{Server: true}
	var all strings.Builder
	for _, c := range []struct {
		name            string
		servers, agents int
		line            string
		tweak           tweak
	}{
		{"new cluster", 0, 0, three + " n4=10.0.0.4", nil},
		{"Debian 12", 0, 0, one + " --containers", offers("4.3.1+ds1", "0.14.0-1")},
		{"Debian 13", 0, 0, one + " --containers", offers("5.4.2", "0.18.0")},
		{"Ubuntu 22.04", 0, 0, one + " --containers", offers("3.4.4", "0.12.1")},
		{"RHEL without EPEL", 0, 0, one, offers("5.2.2", unavailable)},
		{"wrong private address", 0, 0, "n1=10.0.0.9,10.0.0.1", nil},
		{"translated public address", 0, 0, "n1=203.0.113.1,10.0.0.1", nil},
		{"unknown name", 0, 0, "n1=web1", func(s *Situation) { s.Hosts[0].Unresolved = []string{"web1"} }},
		{"one host twice", 0, 0, three, func(s *Situation) { s.Hosts[1].Machine = s.Hosts[0].Machine }},
		{"host of another cluster", 0, 0, one, func(s *Situation) { s.Hosts[0].HasCertificates = true }},
		{"busy port", 0, 0, one, func(s *Situation) { s.Hosts[0].BusyPorts = []int{8101} }},

		{"repeated", 3, 1, three, nil},
		{"repeated without nss-systemd", 1, 0, one, func(s *Situation) { s.Hosts[0].Missing = []string{"libnss-systemd"} }},
		{"outdated directory", 3, 0, "n4=10.0.0.4", func(s *Situation) { s.lastServers = []server{{"n4", "10.0.0.9:7101"}} }},
		{"add agents to one server", 1, 0, three, nil},
		{"grow with an agent and a new host", 1, 1, three + " --server", nil},
		{"grow to two", 1, 0, "a=10.0.0.2 --server", nil},
		{"repeated with two servers", 2, 0, "n2=10.0.0.2", func(s *Situation) {
			s.Members["z"] = s.Members["n1"] // the founder no longer sorts first
			delete(s.Members, "n1")
			s.Hosts[0].Config = strings.ReplaceAll(s.Hosts[0].Config, `"n1"`, `"z"`)
		}},
		{"directory with only the CA", 1, 0, "n2=10.0.0.2 " + one, func(s *Situation) { s.Members, s.lastServers, s.copies = nil, nil, nil }},
		{"directory without its servers", 0, 0, "n9=10.0.0.9", func(s *Situation) { s.logins = []string{"cluster/n1.ssh"} }},
		{"containers for an existing node", 1, 0, one + " --containers", nil},
		{"demoted server", 3, 0, one, member("n3", Member{Up: true})},

		{"move", 3, 0, "n1=10.0.0.1 n2=10.0.0.9", nil},
		{"move of a node that is down", 1, 1, "n2=10.0.0.9", member("n2", Member{})},
		{"move while a server is down", 3, 0, "n2=10.0.0.9", member("n3", lostServer)},
		{"swapped addresses", 3, 0, "n2=10.0.0.3 n3=10.0.0.2", func(s *Situation) { s.Hosts[0].Files = Files{Config: s.copies["n3"].Config} }},
		{"typo in a file to edit", 3, 0, "n2=10.0.0.9", func(s *Situation) { s.Hosts[0].UnknownKey = `unknown key "logg"` }},
		{"interrupted move", 1, 0, one, func(s *Situation) { s.Hosts[0].RestartPending = true }},
		{"add a public name", 1, 0, one + ",n1.example.com", func(s *Situation) { s.URLs = append(s.URLs, "https://proxy.example.com") }},
		{"address edited on the host", 1, 0, one, func(s *Situation) {
			s.Hosts[0].Config = strings.ReplaceAll(s.Hosts[0].Config, "10.0.0.1", "10.1.0.1")
		}},
		{"address edited behind NAT, before the restart", 3, 0, one, func(s *Situation) {
			replacedAt("203.0.113.9:7101", true)(s)
			s.Hosts[0].ConfigEdited = true
		}},
		{"address that may have been edited, on a host without the socket", 3, 0, one, func(s *Situation) {
			replacedAt("203.0.113.9:7101", true)(s)
			s.Hosts[0].Config = strings.Replace(s.Hosts[0].Config, "socket:", "# socket:", 1)
		}},
		{"stopped former host with an edited file", 3, 0, one, func(s *Situation) {
			replacedAt("203.0.113.9:7101", false)(s)
			s.Hosts[0].ConfigEdited = true
		}},
		{"address of an omitted member", 3, 0, "n4=10.0.0.3", member("n3", lostServer)},

		{"replace the first server", 3, 0, "+n1=10.0.0.9 n2=10.0.0.2", member("n1", lostServer)},
		{"replace one of four servers", 4, 0, "+n4=10.0.0.4", member("n4", lostServer)},
		{"interrupted replacement", 3, 0, one, member("n1", lostServer)},
		{"former host of a replaced server", 3, 0, three, replacedAt("203.0.113.9:7101", false)},
		{"former host that runs again", 3, 0, three, replacedAt("10.0.0.9:7101", true)},
		{"host that is up at its other address", 3, 0, one, func(s *Situation) {
			replacedAt("10.0.0.9:7101", true)(s)
			s.Hosts[0].IPs = append(s.Hosts[0].IPs, "10.0.0.9")
		}},
		{"replace an agent", 1, 1, "+n2=10.0.0.2", member("n2", Member{})},
		{"agent that is only down", 1, 1, "n2=10.0.0.2", member("n2", Member{})},
		{"replace a node that is up", 3, 0, "+n2=10.0.0.9", nil},
		{"replace an unreleased node", 3, 0, "+n2=10.0.0.9", member("n2", Member{Server: true, Unreleased: true})},
		{"replace an unreleased server that has started empty", 3, 0, one, func(s *Situation) {
			member("n1", Member{Server: true, Unreleased: true})(s)
			s.Hosts[0].Bootstrapping = true
		}},
		{"replace an agent with a volume", 1, 1, "+n2=10.0.0.9", member("n2", Member{Volumes: []string{"shop/db"}})},
		{"removed server returns as an agent", 3, 0, "n1=10.0.0.1 +n2=10.0.0.9", func(s *Situation) { delete(s.Members, "n2") }},
		{"omit a lost server", 3, 0, "n4=10.0.0.4 --server", member("n3", lostServer)},

		{"no answer: wrong address", 1, 0, "n1=10.0.0.9 n2=10.0.0.2 --server", silent},
		{"no answer: interrupted first run", 3, 0, "n1=10.0.0.1 +n2=10.0.0.2", silent},
		{"no answer: replacement waits", 3, 0, "n1=10.0.0.1 +n2=10.0.0.9", silent},
		{"no answer: only server reinstalled", 1, 0, "+" + one, silent},
		{"no answer: last of three reinstalled servers", 3, 0, "n1=10.0.0.1 n2=10.0.0.2 +n3=10.0.0.3", twoWaiting},
		{"no answer: first run started two servers", 3, 0, "n1=10.0.0.1 n2=10.0.0.2 +n3=10.0.0.3", func(s *Situation) {
			twoWaiting(s)
			s.Hosts[2].WasSetUp = false
		}},
		{"no answer: only server elsewhere", 1, 0, "+n1=10.0.0.9", silent},
		{"no answer: another host may remain", 1, 1, "+" + one, silent},
		{"no answer: only an agent remains", 1, 1, "+n1=10.0.0.1 n2=10.0.0.2", silent},
		{"no answer: emptied founder lists only itself", 3, 0, three, func(s *Situation) {
			silent(s)
			h := &s.Hosts[0]
			h.Config = string(nodeConfig(Node{Host: h.Host, Server: true}, s.lastServers[:1], sharedSettings{}))
			h.HasData, h.Running = false, false
		}},

		{"out of reach: move", 3, 0, "n1=10.0.0.1 n2=10.0.0.9", outOfReach},
		{"out of reach: interrupted move", 1, 0, one, func(s *Situation) {
			outOfReach(s)
			h := &s.Hosts[0]
			s.SeenUp["n1"], h.IPs, h.RestartPending = "10.0.0.9:7101", append(h.IPs, "10.0.0.9"), true
		}},
		{"out of reach: lost private address", 1, 1, "n1=10.0.0.9", onNoInterface("10.0.0.1:7101")},
		{"out of reach: lost public address", 1, 0, "n1=10.0.0.9", onNoInterface("203.0.113.1:7101")},
		{"out of reach: translated public address", 1, 1, "n1=10.0.0.9", onNoInterface("203.0.113.1:7101")},
		{"no quorum: move", 3, 0, "n2=10.0.0.9", noQuorum},
		{"no quorum or socket: move", 3, 0, "n2=10.0.0.9", func(s *Situation) {
			noQuorum(s)
			s.Hosts[0].Config = strings.Replace(s.Hosts[0].Config, "socket:", "# socket:", 1)
		}},

		{"no answer or logins: only server reinstalled", 1, 0, "+" + one, silentWithoutLogins},
		{"no answer or logins: only an agent remains", 1, 1, "+n1=10.0.0.9 n2=10.0.0.2", silentWithoutLogins},
		{"no answer or logins: replacement waits", 3, 0, "n1=10.0.0.1 +n2=10.0.0.9", silentWithoutLogins},
		{"no answer or logins: only server elsewhere", 1, 0, "+n1=10.0.0.9", silentWithoutLogins},
		{"no answer or logins: first run started only the agent", 1, 1, "n1=10.0.0.1 n2=10.0.0.2", func(s *Situation) {
			silentWithoutLogins(s)
			s.Hosts[0].HasData, s.Hosts[0].Running = false, false
		}},
	} {
		s := situation(t, c.servers, c.agents, c.line)
		if c.tweak != nil {
			c.tweak(&s)
		}
		fmt.Fprintf(&all, "# %s (servers: %d, agents: %d): %s\n%s\n\n", c.name, c.servers, c.agents, c.line, describe(Decide(s)))
	}
	expect.File(t, "testdata/decisions.txt", all.String())
}
