package remote

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/supnode/supnode/cli/internal/provision"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// sshConfig returns the host name and the user that ssh would use for a destination. If ssh fails here, it
// does so again at the login, which reports the reason.
func sshConfig(ctx context.Context, destination string) (hostname, login string) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	out, _ := exec.CommandContext(ctx, "ssh", "-G", "--", destination).Output()
	config := parseReports(tail{text: out}.lines())
	return cmp.Or(config.first("hostname"), destination), config.first("user")
}

// loginUsers returns the users to try. ssh reports the local user both if its config names that user and if it
// names none, so root comes first in that case.
func loginUsers(flag, saved, configured, local string) (users []string) {
	if flag != "" {
		return []string{flag}
	}
	order := []string{saved, configured, "root"}
	if configured == local {
		order = []string{saved, "root", configured}
	}
	for _, name := range order {
		if name != "" && !slices.Contains(users, name) {
			users = append(users, name)
		}
	}
	return users
}

func (o Options) newTarget(plan *provision.Plan, h provision.Host) *Target {
	t := &Target{Host: h, plan: plan, options: o}
	t.savedUser, t.savedDestination = plan.Login(h.Name)
	return t
}

// logIn runs the first action on a host, and so finds the user for the others.
func (t *Target) logIn(ctx context.Context, action string) (reports, error) {
	_, configured := sshConfig(ctx, t.destination)
	local := ""
	if u, err := user.Current(); err == nil {
		local = u.Username
	}
	var firstErr error
	for _, t.user = range loginUsers(t.options.User, t.savedUser, configured, local) {
		found, err := t.run(ctx, action, nil)
		t.machine = found.first("@arch")
		if t.machine != "" {
			return found, err
		}
		firstErr = cmp.Or(firstErr, err, fmt.Errorf("%s: the login does not run commands; choose another --ssh-user", t))
		if isUnreachable(err) {
			break
		}
	}
	return nil, firstErr
}

// resolveAlias replaces a name that only ssh knows with the address for which it stands, but still logs in with
// that name. It returns the IP addresses at which this machine reaches the host.
func (t *Target) resolveAlias(ctx context.Context) (ips []string, err error) {
	t.destination = t.Public()
	hostname, _ := sshConfig(ctx, t.destination)
	if t.savedDestination != "" && hostname == t.destination {
		if saved, _ := sshConfig(ctx, t.savedDestination); saved == hostname {
			t.destination = t.savedDestination // its settings, such as a key, still apply
		}
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if ips, err := net.DefaultResolver.LookupHost(ctx, t.Public()); err == nil {
		return ips, nil
	}
	t.Host, err = t.WithPublic(hostname)
	if err != nil {
		return nil, fmt.Errorf("%s: HostName in the SSH config: %w", t.Name, err)
	}
	return []string{t.Public()}, nil
}

// Inspect collects the facts about each host, and changes nothing. It takes one host at a time, because ssh
// may ask about each host's key. Unless the cluster is new, it continues after a failure, and then returns the
// other hosts with the error.
func (o Options) Inspect(
	ctx context.Context, plan *provision.Plan, hosts []provision.Host,
) (targets []*Target, all []provision.Inspected, err error) {
	var names []string
	var loginIPs [][]string
	var resolved []*Target
	for _, h := range hosts {
		t := o.newTarget(plan, h)
		ips, err := t.resolveAlias(ctx)
		if err != nil {
			return nil, nil, err
		}
		if net.ParseIP(t.Address) == nil {
			names = append(names, t.Address)
		}
		resolved, loginIPs = append(resolved, t), append(loginIPs, ips)
	}
	var failures []error
	for i, t := range resolved {
		found, err := t.logIn(ctx, fmt.Sprintf("inspect %t %s %d %d %s",
			!o.NoContainers, provision.AdminSocket, t.Port, t.AdminPort(), strings.Join(names, " ")))
		if err != nil && (plan.First || ctx.Err() != nil) {
			return nil, nil, err
		} else if err != nil {
			failures = append(failures, err)
			continue
		}
		t.inspected = map[string][]byte{
			provision.ConfigFile: found.file("@config"), rpc.CAFile: found.file("@ca"), string(t.Name) + ".pem": found.file("@certificate"),
		}
		targets, all = append(targets, t), append(all, t.facts(found, loginIPs[i]))
	}
	return targets, all, errors.Join(failures...)
}

func (t *Target) facts(found reports, loginIPs []string) provision.Inspected {
	is := func(fact string) bool { return slices.Contains(found["@is"], fact) }
	h := provision.Inspected{
		Host:            t.Host,
		Files:           provision.Files{Config: string(found.file("@config")), Certificate: t.plan.Issued(found.file("@certificate"))},
		CAFile:          found.file("@ca"),
		CertificateFile: found.file("@certificate"),
		SecretsKeySum:   found.first("@secrets_key"),
		Machine:         found.first("@machine"),
		Unresolved:      found["@unresolved"],
		UnknownKey:      found.first("@unknown_key"),
		RulesError:      found.first("@rules_error"),
		CanInstall:      is("can_install"),
		Missing:         found["@missing"],
		Podman:          found.first("@podman"),
		Restic:          found.first("@restic"),
		Packaged:        is("packaged"),
		HasProgram:      is("has_program"),
		HasCertificates: is("has_certificates"),
		HasData:         is("has_data"),
		Running:         is("running"),
		Bootstrapping:   is("bootstrapping"),
		RestartPending:  is("restart_pending"),
		ConfigEdited:    is("edited_since_start"),
		WasSetUp:        t.savedDestination != "",
		WasElsewhere:    t.savedDestination != "" && t.savedDestination != t.destination,
	}
	if own := found["@ip"]; len(own) > 0 {
		h.IPs = slices.Compact(slices.Sorted(slices.Values(append(own, loginIPs...))))
	}
	if seconds, err := strconv.ParseInt(found.first("@clock"), 10, 64); err == nil {
		h.Skew = time.Until(time.Unix(seconds, 0))
	}
	if kib, err := strconv.ParseInt(found.first("@memory_kib"), 10, 64); err == nil {
		h.Memory = kib << 10
	}
	for _, text := range found["@busy"] {
		port, _ := strconv.Atoi(text)
		h.BusyPorts = append(h.BusyPorts, port)
	}
	return h
}

// Membership is what a host's node knows about its cluster. It is empty if the node reaches no leader.
type Membership struct {
	Nodes            []sup.NodeInfo
	Revoked          []sup.Revoked
	KnowsRevocations bool // false if the node lost the leader after it had listed the nodes
}

// Members asks the host's node for the members of its cluster and for the revoked certificates.
func (t *Target) Members(ctx context.Context) (Membership, error) {
	found, err := t.run(ctx, "members "+provision.AdminSocket, nil)
	if err != nil {
		return Membership{}, err
	}
	m, err := found.membership()
	if err != nil {
		return Membership{}, fmt.Errorf("%s: %w", t, err)
	}
	return m, nil
}

func (r reports) membership() (Membership, error) {
	var list struct{ Nodes []sup.NodeInfo }
	if r["@nodes"] != nil {
		if err := json.Unmarshal(r.file("@nodes"), &list); err != nil {
			return Membership{}, fmt.Errorf("read the output of supnode nodes list: %w", err)
		}
	}
	var cluster struct{ Revoked []sup.Revoked }
	if r["@cluster"] != nil {
		if err := json.Unmarshal(r.file("@cluster"), &cluster); err != nil {
			return Membership{}, fmt.Errorf("read the output of supnode cluster show: %w", err)
		}
	}
	return Membership{Nodes: list.Nodes, Revoked: cluster.Revoked, KnowsRevocations: r["@cluster"] != nil}, nil
}

// reports holds lines of output by their first word.
type reports map[string][]string

func parseReports(lines []string) reports {
	found := reports{}
	for _, line := range lines {
		kind, text, _ := strings.Cut(line, " ")
		found[kind] = append(found[kind], text)
	}
	return found
}

func (r reports) first(kind string) string { return cmp.Or(r[kind]...) }

// file returns nil for a file that is missing or garbled.
func (r reports) file(kind string) []byte {
	data, err := base64.StdEncoding.DecodeString(strings.Join(r[kind], ""))
	if err != nil {
		return nil
	}
	return data
}
