package node

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/node/internal/exec"
	"github.com/supnode/supnode/node/internal/guardian"
	sup "github.com/supnode/supnode/supervisor"
)

func (c *randomCluster) writeLogs(h *host, keys ...sup.Key) {
	for _, k := range keys {
		if err := guardian.AppendLog(h.running().logs, k, []byte("hello\n")); err != nil {
			c.fail("%v", err)
		}
	}
}

func TestServerThatRestartsWithoutQuorumFindsLogsAtOnce(t *testing.T) {
	runScenario(t, func(c *randomCluster, _, follower, agent *host) {
		expectList := func(want string) {
			if keys, err := follower.running().backend().ListLogs(c.ctx, "shop"); err != nil || fmt.Sprint(keys) != want {
				c.fail("the logs are %v, want %s: %v", keys, want, err)
			}
		}
		web := sup.Key{Supervisor: "shop", Child: "web"}
		c.writeLogs(follower, web, exec.AccessLogKey("shop"), sup.Key{Supervisor: "shopping", Child: "web"})
		c.writeLogs(agent, web, sup.Key{Supervisor: "shop/a.log", Child: "mail"}, sup.Key{Supervisor: "shop", Child: "each@a1"})
		expectList("[shop/a.log/mail shop/each@a1 shop/web]")

		c.isolate(follower)
		follower.process.Load().crash()
		time.Sleep(10 * c.ttl)
		n, began := follower.running(), time.Now()
		expectList("[shop/web]")
		log, err := n.backend().Logs(c.ctx, backend.LogQuery{Supervisor: "shop", Child: "web", Lines: 1})
		if err != nil {
			c.fail("%v", err)
			return
		}
		warning, _ := log.Next(c.ctx)
		output, _ := log.Next(c.ctx)
		if !strings.Contains(warning.Note, "newer output may be on") || string(output.Data) != "hello\n" {
			c.fail("got the note %q and the output %q", warning.Note, output.Data)
		}
		if took := time.Since(began); took > time.Second {
			c.fail("it took %s", took)
		}
		if why := n.router.Diagnosis(); strings.Contains(why, "call who") {
			c.fail("the diagnosis names a method: %s", why)
		}
	})
}

// nodeListingLog looks up the nodes, as a reader does at the end of a short log.
type nodeListingLog struct{ *Node }

func (l nodeListingLog) Next(ctx context.Context) (backend.LogPiece, error) {
	_, err := l.read(ctx, backend.Query{Kind: backend.QueryNodes})
	return backend.LogPiece{}, err
}

func TestLogReaderDoesNotWaitForALeader(t *testing.T) {
	runScenario(t, func(c *randomCluster, _, follower, _ *host) {
		c.writeLogs(follower, sup.Key{Supervisor: "shop", Child: "web"})
		c.isolate(follower)
		time.Sleep(10 * c.ttl)
		n := follower.running()
		opened, err := n.backend().Logs(c.ctx, backend.LogQuery{Supervisor: "shop", Child: "web"})
		log, ok := opened.(outageLog)
		if !ok {
			c.fail("got a %T: %v", opened, err)
			return
		}
		log.LogReader = nodeListingLog{n} // these nodes run no commands, and a removed child needs no lookup
		began := time.Now()
		if _, err := log.Next(c.ctx); err != nil || time.Since(began) > time.Second {
			c.fail("after %s: %v", time.Since(began), err)
		}
	})
}

func TestFormerServerIsDialedAtItsNewAddress(t *testing.T) {
	runScenario(t, func(c *randomCluster, _, follower, agent *host) {
		book, moved := follower.running().peers.Book, agent.running()
		book.MarkReachable(moved.cfg.Name, "127.0.0.1:1") // from its time as a server
		time.Sleep(10 * c.ttl)
		if got := book.Addr(moved.cfg.Name); got != moved.port.Advertise() {
			c.fail("it is dialed at %s", got)
		}
	})
}
