package provision

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// The programs that supnode needs are at least this recent.
var (
	minPodman      = version{4, 3}
	minRestic      = version{0, 14}
	nftablesPodman = version{5, 0} // from which Podman runs nft
)

// unavailable is the version of a program that a host neither has nor can install.
const unavailable = "none"

// LostDirectoryAdvice belongs in each refusal that keeps init from creating a second cluster.
const LostDirectoryAdvice = "If the cluster's directory is elsewhere, pass it with --dir. " +
	"If it is lost, rebuild it as in docs/operating/certificates.md."

// Inspected is a host with the facts that init has found there.
type Inspected struct {
	Host
	Files // from /etc/supnode; the certificate is nil unless the cluster's CA has issued it

	CAFile, CertificateFile []byte        // the text of those files in /etc/supnode
	Skew                    time.Duration // by which its clock is ahead of this machine's
	Memory                  int64         // in bytes; 0 if unknown
	SecretsKeySum           string        // the SHA-256 of its secrets.key, if it has one

	Machine    string   // equal for two addresses of one host
	IPs        []string // those of its interfaces and of its login; empty if unknown
	Unresolved []string // the addresses of the listed hosts that it cannot resolve
	BusyPorts  []int
	UnknownKey string // the error with which its supnode rejects a key of the config file
	RulesError string // why neither nft nor iptables loads the rules of a private container

	CanInstall     bool     // it has a known package manager
	Missing        []string // packages
	Podman, Restic string   // the versions that it has or can install; empty if unknown
	Packaged       bool     // supnode comes from a package
	HasProgram     bool

	HasCertificates bool // of any node
	HasData         bool // in the default data_dir
	Running         bool
	Bootstrapping   bool // the node has started without data, and waits for the other servers
	RestartPending  bool // an interrupted run has changed its files
	ConfigEdited    bool // since the node has loaded it; known only with the default admin.socket

	WasSetUp     bool // init has started a node of this name before
	WasElsewhere bool // and logged in at another address for that
}

// installed reports whether the host has all files of its node. The config file is copied last.
func (h Inspected) installed() bool {
	return h.Certificate != nil && strings.Contains(h.Config, keyFile(h.Name))
}

// empty reports whether the node would start without data.
func (h Inspected) empty() bool {
	return !h.installed() || !h.HasData && h.settings().Node.DataDir == dataDir
}

// check returns an error if the node must not run on this host, or at its address.
func (h Inspected) check() error {
	var current Host
	if h.installed() {
		if err := parseYAML("/etc/supnode/"+ConfigFile, []byte(h.Config), new(any)); err != nil {
			return err
		}
		current = h.settings().host()
	} else if h.HasData || h.HasCertificates && h.Certificate == nil {
		return errors.New("the host has the keys or data of another node. " + LostDirectoryAdvice +
			" To reuse the host for another cluster, see docs/operating/hosts.md")
	}
	for _, port := range []int{h.Port, h.AdminPort()} {
		if current.Port != h.Port && slices.Contains(h.BusyPorts, port) {
			return fmt.Errorf("port %d is in use; free it, or choose another with %s=ADDRESS:PORT", port, h.Name)
		}
	}
	if len(h.Unresolved) > 0 {
		return fmt.Errorf("the host cannot resolve %s; give each host an IP address or a DNS name that all of them know", h.Unresolved[0])
	}
	// A provider may translate a public address, which is then on no interface.
	ip, _ := netip.ParseAddr(h.Address)
	if ip.IsPrivate() && current.Address != h.Address && len(h.IPs) > 0 && !slices.Contains(h.IPs, h.Address) {
		return fmt.Errorf("the host does not have the address %s; it has %s", h.Address, strings.Join(h.IPs, ", "))
	}
	return nil
}

// packages returns those to install, and a warning if the host will be unable to make backups.
func (h Inspected) packages(containers bool) (install []string, warning string, err error) {
	wanted := []string{"procps", "ca-certificates"}
	if containers {
		if minPodman.exceeds(h.Podman) {
			return nil, "", fmt.Errorf("containers need Podman %s or later, but the host has or can install %s; "+
				"use a newer distribution, such as Debian 13, or pass --containers=false", minPodman, h.Podman)
		}
		hasBoth := !slices.Contains(h.Missing, "nftables") && !slices.Contains(h.Missing, "iptables")
		if h.RulesError != "" && hasBoth && !h.installed() {
			return nil, "", fmt.Errorf("containers need a kernel in which nftables or iptables works; "+
				"install its modules, or pass --containers=false: %s", h.RulesError)
		}
		wanted = append(wanted, "podman", "crun", "catatonit", "iptables")
		if !nftablesPodman.exceeds(h.Podman) || h.RulesError != "" && !h.installed() {
			wanted = append(wanted, "nftables")
		}
	}
	if !h.installed() { // the package would upgrade systemd under the running apps
		wanted = append(wanted, "libnss-systemd")
	}
	if minRestic.exceeds(h.Restic) {
		warning = fmt.Sprintf("backups need restic %s or later, but the host has or can install %s; get it from restic.net or, "+
			"on the RHEL family, enable EPEL and run this command again", minRestic, h.Restic)
	} else {
		wanted = slices.Insert(wanted, 0, "restic")
	}
	install = slices.DeleteFunc(wanted, func(name string) bool { return !slices.Contains(h.Missing, name) })
	if len(install) > 0 && !h.CanInstall {
		return nil, "", fmt.Errorf("the host has neither apt-get nor dnf; first install %s", strings.Join(install, " "))
	}
	return install, warning, nil
}

// version is a major and a minor version.
type version [2]int

func (v version) String() string { return fmt.Sprintf("%d.%d", v[0], v[1]) }

// exceeds reports whether a host's program is known to be unavailable or older than v.
func (v version) exceeds(text string) bool {
	var has version
	_, err := fmt.Sscanf(text, "%d.%d", &has[0], &has[1])
	return text == unavailable || err == nil && slices.Compare(has[:], v[:]) < 0
}
