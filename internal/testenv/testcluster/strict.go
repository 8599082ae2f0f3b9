package testcluster

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/testenv/bubble"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
)

// Strict holds the rules for the clusters of this module's own tests. They do not apply to applications,
// whose tests may rely on the default lease, or on a node that shuts down.
type Strict struct {
	// Lease replaces the default lease of clusters that run in real time.
	Lease time.Duration
	// Abortable returns a function that fails a test and ends its waits. It is called for a node that shuts down
	// because of an error, or that tries to exit the process.
	Abortable func(testing.TB) (abort func(error))
}

var strict *Strict

// Enforce applies the rules to all later clusters of this process. Call it from TestMain.
func (s Strict) Enforce() { strict = &s }

func leaseTTL() time.Duration {
	if strict != nil && !bubble.Inside() {
		return strict.Lease
	}
	return 3 * time.Second
}

// abort fails the test because of a node, and ends its waits.
func (c *Cluster) abort(name supervisor.NodeName, what string) {
	const shownLines = 20
	text := fmt.Sprintf("node %s %s", name, what)
	if log := c.logTail[name]; log != nil {
		lines := strings.Split(strings.TrimSpace(log.String()), "\n")
		text += "\nIts log ends with:\n" + strings.Join(lines[max(0, len(lines)-shownLines):], "\n")
	}
	c.fail(errors.New(text))
	c.aborted.Store(true)
}

// watch waits until a node has shut down, and aborts the test if an error was the cause.
func (c *Cluster) watch(n *node.Node) {
	<-n.Done()
	if err := n.Err(); err != nil {
		c.abort(n.Name(), "shut down by itself: "+err.Error())
	}
}
