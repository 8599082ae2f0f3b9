//go:build integration

package program

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/client"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

type bid struct {
	Bidder string
	Euros  int
}

// The messages of examples/auction.
var (
	openLot  = actor.DefineCall[time.Time, struct{}]("lot.open")
	placeBid = actor.DefineCall[bid, bool]("lot.place")
)

// auctionHouse is three processes of the auction example, in either build.
type auctionHouse struct {
	*harness.Cluster
	lots  *sup.Handle
	round int
}

const lotCount = 6

func startAuctionHouse(t *testing.T, program string) *auctionHouse {
	h := &auctionHouse{Cluster: harness.Start(t, harness.Config{Binary: program, ShutdownTimeout: time.Minute})}
	c, err := client.New(client.Config{Addrs: []string{h.Node("n1").Admin, h.Node("n2").Admin, h.Node("n3").Admin}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	await.Nil(t, "the supervisor starts", func() error {
		h.lots, err = sup.Ensure(t.Context(), c, sup.Options{
			Name: "lots", Strategy: sup.SimpleOneForOne, Selector: sup.RoundRobin, ChildTemplate: &sup.ChildSpec{Behavior: "lot"},
		})
		return err
	})
	return h
}

// forEachLot retries f until it has succeeded for every lot.
func (h *auctionHouse) forEachLot(what string, f func(ctx context.Context, lot actor.Ref, i int) error) {
	for i := range lotCount {
		await.Nil(h, what, func() error {
			ctx, cancel := context.WithTimeout(h.Context(), 10*time.Second)
			defer cancel()
			lot, err := h.lots.GetOrStart(ctx, sup.ChildID(fmt.Sprint("lot-", i)))
			if err != nil {
				return err
			}
			return f(ctx, lot, i)
		})
	}
}

func (h *auctionHouse) closeIn(d time.Duration) {
	h.forEachLot("the alarm is set", func(ctx context.Context, lot actor.Ref, _ int) error {
		_, err := openLot.Call(ctx, lot, time.Now().Add(d))
		return err
	})
}

func (h *auctionHouse) best(i int) bid { return bid{fmt.Sprint("bidder-", h.round), 10*h.round + i} }

// bid checks that the previous round's bids still lead, and raises them.
func (h *auctionHouse) bid() {
	h.forEachLot("the last bid still leads", func(ctx context.Context, lot actor.Ref, i int) error {
		leads, err := placeBid.Call(ctx, lot, bid{"cheapskate", h.best(i).Euros})
		if leads && h.round > 0 {
			h.Fatalf("lot %d has lost the bid of round %d", i, h.round)
		}
		return err
	})
	h.round++
	h.forEachLot("a bid is placed", func(ctx context.Context, lot actor.Ref, i int) error {
		_, err := placeBid.Call(ctx, lot, h.best(i))
		return err
	})
}

// The two builds store a lot differently, so an old node that ran an upgraded lot would erase its bid.
func TestAuctionsCloseThroughKillsAndUpgrade(t *testing.T) {
	t.Parallel()
	earlier, current := machine.Program(t, "examples/auction/testdata/v0"), machine.Program(t, "examples/auction")
	h := startAuctionHouse(t, earlier)
	h.closeIn(time.Hour)
	h.bid()
	h.Kill("n1")
	h.bid()
	h.StartNodes("n1")
	for _, name := range h.Names() {
		h.Must(h.Node(name).Leave(h.Ctx))
		h.Node(name).Binary = current
		h.StartNodes(name)
		h.bid()
	}
	h.closeIn(2 * time.Second)
	h.Kill(h.Names()...)
	h.StartNodes(h.Names()...)
	for i := range lotCount { // no message is sent, so only alarms can close the lots
		prefix := fmt.Sprintf("lot-%d goes to ", i)
		await.True(t, "the lot closes", func() (closed bool) {
			for _, name := range h.Names() {
				log, err := os.ReadFile(h.Node(name).LogFile)
				h.Must(err)
				said := string(log)
				for line := range strings.Lines(said[:strings.LastIndex(said, "\n")+1]) {
					result, found := strings.CutPrefix(line, prefix)
					if want := fmt.Sprintf("%s for %d euros\n", h.best(i).Bidder, h.best(i).Euros); found && result != want {
						t.Fatalf("got %q, want %q", line, want)
					}
					closed = closed || found
				}
			}
			return closed
		})
	}
}
