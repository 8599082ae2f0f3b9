package provision

import (
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// DecideRenewal is like Decide, but only renews certificates, and starts the nodes that their expiry has kept
// from running. It installs, adds and promotes nothing. A host that it refuses is among the decision's failures.
func DecideRenewal(s Situation) *Decision {
	d := &decider{Situation: s, servers: s.lastServers, onlyRenews: true}
	d.result.Partial = s.Members == nil
	d.Hosts = nil
	for _, h := range s.Hosts {
		_, isMember := d.Members[h.Name]
		if d.result.Partial {
			isMember = d.Seen[h.Name] || len(d.Seen) == 0
		}
		if !h.installed() {
			d.fail("%s: the host at %s does not have the files of this node", h.Name, h.Public())
		} else if err := d.checkNotFormerHost(h); err != nil {
			d.fail("%w", err)
		} else if isMember {
			d.Hosts = append(d.Hosts, h)
		}
	}
	d.leaveOutRevoked()
	d.planRenewals()
	for _, h := range d.Hosts {
		c := Change{Node: Node{Host: h.Host}, Renewal: d.renewals[h.Name], Minimal: true}
		c.Start = !h.Running && d.hasExpired(h) && c.Renewal.Any()
		c.StaysDown = !h.Running && !c.Start
		d.result.Changes = append(d.result.Changes, c)
	}
	d.result.servers, d.result.URLs = d.lastServers, d.URLs
	d.warnOfRenewals(s.Hosts)
	return &d.result
}

// NeedsRenewal reports whether a host would get a certificate if it is a member.
func (s Situation) NeedsRenewal() bool {
	s.Members = map[sup.NodeName]Member{}
	for _, h := range s.Hosts {
		s.Members[h.Name] = Member{}
	}
	return slices.ContainsFunc(DecideRenewal(s).Changes, func(c Change) bool { return c.Renewal.Any() })
}

// RecordedHosts returns the hosts that init has set up over SSH, and that are among the members. If members is nil,
// it returns those that were set up as servers.
func (p *Plan) RecordedHosts(members map[sup.NodeName]Member) (hosts []Host, err error) {
	files, _ := fs.Glob(os.DirFS(p.Dir), LoginFile("", "*")) // the pattern is valid
	for _, file := range files {
		name := sup.NodeName(strings.TrimSuffix(file, LoginFile("", "")))
		copied := p.readCopy(name).settings()
		_, wanted := members[name]
		if members == nil {
			wanted = p.IsInitialServer(name) || copied.Secrets.KeyFile != ""
		}
		if !wanted {
			continue
		}
		_, destination := p.Login(name)
		addrs := slices.DeleteFunc([]string{copied.RPC.Advertise, destination}, func(addr string) bool { return addr == "" })
		h, err := ParseHost(fmt.Sprintf("%s=%s", name, strings.Join(addrs, ",")))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", p.path(file), err)
		}
		hosts = append(hosts, h)
	}
	return hosts, nil
}
