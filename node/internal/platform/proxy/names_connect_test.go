package proxy

import (
	"net"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/stream/mux"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

func TestHoldAfterAFailedAttempt(t *testing.T) {
	for name, c := range map[string]struct {
		attempt failedAttempt
		want    hold
	}{
		"closed port":          {failedAttempt{code: codePortClosed, ready: true}, hold{0, true}},
		"not yet listening":    {failedAttempt{code: codePortClosed, starting: maxHold}, hold{maxHold, true}},
		"launch":               {failedAttempt{code: sup.CodeNotListening, starting: maxHold}, hold{maxHold, false}},
		"launch after a crash": {failedAttempt{code: sup.CodeNotListening}, hold{}},
		"unexplained stop":     {failedAttempt{code: sup.CodeNotListening, ready: true}, hold{tableLag, false}},
		"restart of its node":  {failedAttempt{code: sup.Code(mux.Retired.Code), ready: true}, hold{maxHold, true}},
		"lost node":            {failedAttempt{code: sup.CodeNodeUnreachable, nodeDown: true}, hold{}},
	} {
		if got := c.attempt.hold(); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

// The server has no node, so any attempt to ask one would panic.
func TestConnectWaitsOnlyForAStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s server
		expect := func(what string, sibling fsm.Sibling, want time.Duration) {
			s.table.Store(namesTable(sibling))
			began := time.Now()
			if _, err := s.connectSibling(t.Context(), askFor("shop", "db", 1)); err == nil || time.Since(began) != want {
				t.Errorf("%s: got %v after %s, want a refusal after %s", what, err, time.Since(began), want)
			}
		}
		launched := func(d time.Duration) fsm.Sibling {
			return fsm.Sibling{ID: "db", Settled: true, LaunchedAt: time.Now().Add(d).UnixNano()}
		}
		inactive := fsm.Sibling{ID: "db", Settled: true}
		expect("inactive", inactive, 0)
		expect("removed", fsm.Sibling{ID: "other"}, 0)
		expect("starting", fsm.Sibling{ID: "db"}, maxHold)
		expect("just launched", launched(-time.Second), listenWithin-time.Second)
		expect("launched long ago", launched(-time.Minute), 0)
		expect("the leader's clock is ahead", launched(time.Hour), 0)
		time.AfterFunc(time.Second, func() { close(s.table.Swap(namesTable(inactive)).outdated) })
		expect("the start fails", fsm.Sibling{ID: "db"}, time.Second)
	})
}

func TestLookupsContinueWhileTheNodeRestartsOrDrains(t *testing.T) {
	n, _ := startPair(t)
	hosts := filepath.Join(t.TempDir(), "hosts")
	must(0, os.WriteFile(hosts, []byte("240.0.0.1 db\n"), 0o644))
	udp, tcp := must(net.ListenPacket("udp4", "127.0.0.1:0")), must(net.Listen("tcp4", "127.0.0.1:0"))
	defer n.Listen(Listener{Kind: KindDNSOverUDP, Name: hosts}, udp.(Socket))()
	defer n.Listen(Listener{Kind: KindDNSOverTCP, Name: hosts}, tcp.(Socket))()
	lookUp := func(when string) {
		for _, addr := range []net.Addr{udp.LocalAddr(), tcp.Addr()} {
			client := dns.Client{Net: addr.Network(), Timeout: await.Timeout}
			reply, _, err := client.Exchange(new(dns.Msg).SetQuestion("db.", dns.TypeA), addr.String())
			if err != nil || len(reply.Answer) != 1 {
				t.Fatalf("%s, over %s: got %v, %v", when, client.Net, reply, err)
			}
		}
	}
	lookUp("at first")
	first := n.instance()
	resume := n.Pause(t.Context())
	lookUp("during a restart in place")
	n.closeRetired(0)
	<-first.exited
	resume()
	open(t, n.ports[0]).Close()
	n.Drain(t.Context())
	lookUp("during a shutdown")
}
