package provision

import (
	"errors"
	"strings"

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
	URLs       []string                // of the saved context
	AsServers  bool
	Containers *bool // nil lets new hosts follow the servers

	dir         string
	lastServers []server // from the directory, which has none for a new cluster; ignored if the cluster answers
	copies      map[sup.NodeName]Files
	hasCAKey    bool
	logins      []string // the paths of the directory's login files, which show that nodes have run with its keys
}

// Decision is the result of Decide.
type Decision struct {
	Changes []Change // for each host that need not wait for the cluster
	// Partial means that the changes only bring up a cluster that does not answer. Decide again once it does.
	Partial  bool
	URLs     []string // for the saved context
	Warnings []string
	// Witnesses are some members that are up and not listed. They can test the new address of a node.
	Witnesses []sup.NodeName

	servers []server // for the directory
}

// Change holds the steps for one host, in their order.
type Change struct {
	Node
	Containers bool
	MovesFrom  string // the address at which the node is up, if it gets another

	Packages       []string
	InstallProgram bool
	Fresh          bool     // copy all files of the node
	Certify        []string // issue a certificate for these addresses
	Forget         bool     // remove the record of the lost agent of this name
	Start          bool
	Restart        bool // which restarts or moves the node's children
	InTurn         bool // the node is up, so its restart must not overlap with another
	Reload         bool // restart in place
	Readmit        bool // replace the server of this name if the node lacks its data
	Promote        bool

	config          string
	edits           []edit // that lead to config
	servers         []server
	needsSecretsKey bool
	keptAddress     bool // see keepEditedAddress
}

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
	add(!c.Fresh && c.Certify != nil, "issue a new certificate")
	add(!c.Fresh && len(settings) > 0, "set "+strings.Join(settings, " and "))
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
