package clustertest

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/datadir/identity"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
)

// D1: the cluster's settings take precedence, and a node reports where its config file differs. The
// lease can be raised immediately, but lowered only as far as the election timeouts allow. The error
// names the next step and the servers that must restart or did not respond.
func TestLeaseReductionLimit(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		log := &lines{}
		c := supnodetest.Start(t, 3, supnodetest.Agents(1), supnodetest.Config(func(cfg *node.Config) {
			if cfg.Name == "a1" {
				cfg.LeaseTTL, cfg.Logger = 4*time.Second, hclog.New(&hclog.LoggerOptions{Output: log})
			}
		}))
		c.Wait("a1 says what differs", func() bool { return log.say("configured settings are ignored", "fsm.Set", "4s", "3s") })
		ctx := bounded(t, supnodetest.Patience)
		set := func(ttl, h time.Duration, refusal ...string) {
			t.Helper()
			var err error
			c.Wait("the disks are fast enough for the lease", func() bool {
				_, err = backend.Of(c.Node("a1")).Do(ctx, fsm.Command{Set: &fsm.Set{LeaseTTL: int64(ttl), HeartbeatInterval: int64(h)}}, "")
				return err == nil || !strings.Contains(err.Error(), "a write to the disk of")
			})
			if (err != nil) != (len(refusal) > 0) || err != nil && code(err) != sup.CodeInvalidSpec {
				t.Fatalf("lease_ttl %s: %v", ttl, err)
			}
			if p, _ := errors.AsType[*sup.Problem](err); p != nil && (len(p.Reasons) == 3) != strings.Contains(p.Detail, "restart n1, n2 and n3") {
				t.Errorf("lease_ttl %s: %v names %v as the servers to restart", ttl, err, p.Reasons)
			}
			for _, words := range refusal {
				if !strings.Contains(err.Error(), words) {
					t.Errorf("lease_ttl %s: %v does not say %q", ttl, err, words)
				}
			}
		}
		set(4*time.Second, 0) // a server killed before it sees the next setting restarts with this one, which 3s covers
		set(time.Second, 100*time.Millisecond, "`supnode cluster set lease_ttl=1.86s heartbeat_interval=100ms`", "restart n1, n2 and n3 one at a time")
		set(1860*time.Millisecond, 100*time.Millisecond)
		set(time.Second, 0, "restart n1, n2 and n3 one at a time", "`supnode nodes restart --all`")
		gone := c.Follower()
		c.Kill(gone)
		set(1850*time.Millisecond, 0, string(gone)+" did not answer")
		set(5*time.Second, 0)
		c.Join(gone)
		set(3*time.Second, 0)
	})
}

// D1: a server killed before it saw a shorter lease restarts with the previous timeouts and reports
// that.
func TestServerThatMissedShorterLease(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		log, dir := &lines{}, ""
		c := supnodetest.Start(t, 3, supnodetest.Config(func(cfg *node.Config) {
			if cfg.Name == "n3" {
				cfg.Logger, dir = hclog.New(&hclog.LoggerOptions{Output: log}), cfg.DataDir
			}
		}))
		c.Kill("n3")
		if log.say("restart this server") {
			t.Error("an up-to-date server asks for a restart")
		}
		id, err := identity.Open(t.Context(), identity.Options{Dir: dir, Name: "n3"})
		if err == nil {
			err = errors.Join(id.SetLeaseTTL(20*time.Second), id.Close())
		}
		if err != nil {
			t.Fatal(err)
		}
		c.Join("n3")
		c.Wait("n3 asks for a restart", func() bool { return log.say("restart this server") })
	})
}
