package provision

import (
	"crypto/x509"
	"errors"
	"strings"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// Member is a node as the running cluster records it.
type Member struct {
	Addr       string
	Up         bool
	Server     bool
	Joining    bool     // its promotion or replacement is in progress
	Unreleased bool     // it is down, but its commands may still run
	Volumes    []string // those whose only copy it has, if it is down
}

// Situation is the input of Decide.
type Situation struct {
	Hosts      []Inspected
	Members    map[sup.NodeName]Member // nil if no cluster answers
	SeenUp     map[sup.NodeName]string // without Members, the addresses of the members that the listed hosts report as up
	Seen       map[sup.NodeName]bool   // without Members, all members that the listed hosts report
	URLs       []string                // of the saved context
	AsServers  bool
	Containers *bool // nil lets new hosts follow the servers

	Now          time.Time     // on this machine
	Revoked      []sup.Revoked // as far as the cluster or the listed hosts tell
	EventHistory int64         // the cluster's setting, if it answers
	// HostKnowsRevocations says, without Members, that one of the listed hosts has read Revoked from the leader.
	HostKnowsRevocations bool
	// Expiring has an entry for each member that has listed its problems: whether a certificate is among them.
	Expiring   map[sup.NodeName]bool
	HasRenewed bool // an earlier round of this run has installed certificates
	// SecretsKeysInUse has the IDs of the keys that encrypt the secrets of the cluster, if it answers.
	SecretsKeysInUse []string

	dir         string
	lastServers []server // from the directory, which has none for a new cluster; ignored if the cluster answers
	copies      map[sup.NodeName]Files
	hasCAKey    bool
	logins      []string // the paths of the directory's login files, which show that nodes have run with its keys

	secretsKeyIDs []string // of the directory's secrets.key
	secretsKeySum string   // the SHA-256 of that file, in hexadecimal

	cas     []*x509.Certificate                // those in the directory's ca.pem; the first belongs to the key
	caErr   error                              // why the directory cannot sign certificates
	renewed map[sup.NodeName]*x509.Certificate // for each listed host, the directory's certificate that expires last
}

// Decision is the result of Decide.
type Decision struct {
	Changes []Change // for each host that need not wait for the cluster
	// Partial means that the changes only bring up a cluster that does not answer. Decide again once it does.
	Partial  bool
	URLs     []string // for the saved context
	Warnings []string
	// Failures are the hosts and the CA that need a certificate and get none. They stop no change.
	Failures []error
	// Witnesses are some members that are up and not listed. They can test the new address of a node.
	Witnesses []sup.NodeName
	// CAUntil is the date to which the directory's CA is renewed before all other steps, or zero.
	CAUntil time.Time
	// Revoked are the listed hosts that get no change, because their certificates are revoked.
	Revoked []sup.NodeName

	servers []server // for the directory
}

// Change holds the steps for one host, in their order.
type Change struct {
	Node
	Containers bool
	MovesFrom  string // the address at which the node is up, if it gets another

	Packages          []string
	InstallProgram    bool
	Fresh             bool     // copy all files of the node
	Certify           []string // issue a certificate for these addresses
	Renewal           Renewal
	ReplaceSecretsKey bool // on a host that has not joined as a server
	Forget            bool // remove the record of the lost agent of this name
	Start             bool
	Restart           bool // which restarts or moves the node's children
	InTurn            bool // the node is up, so its restart must not overlap with another
	Reload            bool // restart in place
	Readmit           bool // replace the server of this name if the node lacks its data
	Promote           bool
	// Minimal means that the change has at most a Renewal and a Start, until the cluster can be asked again.
	Minimal bool
	// StaysDown means that the node does not run, and is not started.
	StaysDown bool

	config          string
	edits           []edit // that lead to config
	servers         []server
	needsSecretsKey bool
	keptAddress     bool // see keepEditedAddress
	// beginsBy, if set, is the latest beginning of the certificate for Certify, so that a revocation still covers it.
	beginsBy time.Time
}

// Renewal holds the steps that replace certificates on a host. They need no key there, and no restart.
type Renewal struct {
	CA bool // put the directory's CA certificate into the host's ca.pem

	// At most one of these two is set.
	copied *x509.Certificate // install this certificate from the directory
	until  time.Time         // sign the host's certificate again, with this end

	caFile, certificateFile []byte // as they are on the host
	certificate             *x509.Certificate
}

// Any reports whether the host gets a certificate.
func (r Renewal) Any() bool { return r.CA || r.copied != nil || !r.until.IsZero() }

// String lists the steps.
func (c Change) String() string {
	var steps, settings []string
	add := func(when bool, step string) {
		if when {
			steps = append(steps, step)
		}
	}
	for _, e := range c.edits {
		settings = append(settings, e.block+"."+e.key)
	}
	add(len(c.Packages) > 0, "install "+strings.Join(c.Packages, " "))
	add(c.InstallProgram, "install supnode")
	add(c.Fresh, "copy its files to /etc/supnode")
	add(c.Fresh && c.Containers, "let it run containers as root")
	add(c.Renewal.CA, "install the renewed CA certificate")
	add(!c.Fresh && c.Certify != nil, "issue a new certificate")
	add(c.Renewal.copied != nil, "install its renewed certificate")
	add(!c.Renewal.until.IsZero(), "renew its certificate until "+day(c.Renewal.until))
	add(!c.Fresh && len(settings) > 0, "set "+strings.Join(settings, " and "))
	add(c.ReplaceSecretsKey, "replace its secrets key")
	add(c.Forget, "replace the lost agent")
	add(c.Start, "start the node")
	add(c.Restart, "restart the node and its children")
	add(c.Reload, "restart the node in place")
	add(c.Readmit && c.Fresh, "replace the lost server")
	add(c.Readmit && !c.Fresh, "replace the server if it has lost its data")
	add(c.Promote, "make it a server")
	add(len(steps) == 0, "nothing to change")
	return strings.Join(steps, ", ")
}

// UsageError is a refusal that is caused by the command line rather than by a host.
type UsageError struct{ error }

// ErrStillUp refuses to replace a node. A host that has just been lost counts as up until its lease has expired.
var ErrStillUp = errors.New("a node of this name is still up")
