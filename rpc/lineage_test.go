package rpc_test

import (
	"testing"
	"time"

	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// leaseHolder is a Lineage with an extended lease. It records the TTLs that peers report.
type leaseHolder struct{ reported chan time.Duration }

func (leaseHolder) Ancestors() []string                                      { return nil }
func (leaseHolder) OtherCluster(sup.NodeName, string, string, []string)      {}
func (leaseHolder) HasKeepCommands() bool                                    { return false }
func (leaseHolder) LeaseLeft() time.Duration                                 { return 29 * time.Second }
func (h leaseHolder) EarlyContact(_ sup.NodeName, ttl time.Duration, _ bool) { h.reported <- ttl }

func TestQ7HandshakeReportsExtendedLease(t *testing.T) {
	server, agent := open(t, rpc.Config{Node: "n1"}), open(t, rpc.Config{Node: "a1"})
	holder := leaseHolder{make(chan time.Duration, 1)}
	server.SetLineage(holder)
	agent.SetLineage(holder)
	agent.SetCluster("previous")
	echo(server)
	mustEcho(t, agent, server)
	if ttl := <-holder.reported; ttl != holder.LeaseLeft() {
		t.Errorf("the new cluster would wait for a lease of %s", ttl)
	}
}
