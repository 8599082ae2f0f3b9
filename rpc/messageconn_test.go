package rpc_test

import (
	"sync"
	"testing"

	"github.com/supnode/supnode/rpc"
	"github.com/supnode/supnode/test/await"
)

// A closed stream is detected without reading from it.
func TestClosedMessageStream(t *testing.T) {
	at, from := open(t, rpc.Config{Node: "n1"}), open(t, rpc.Config{Node: "n2"})
	end := make(chan struct{})
	at.OnMessages(func(c *rpc.MessageConn) { <-end })
	c, err := from.DialMessages(t.Context(), at.Advertise(), "n1")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if c.Over() || !c.Free() {
		t.Errorf("at first: over %t, free %t", c.Over(), c.Free())
	}
	var looks sync.WaitGroup
	for range 2 { // the current and next writers check concurrently, under the race detector
		looks.Go(func() {
			for range 100 {
				if c.Over() || !c.Free() {
					t.Error("concurrent checks interfere")
					return
				}
			}
		})
	}
	looks.Wait()
	close(end)
	await.True(t, "its end", c.Over)
	if c.Free() {
		t.Error("a closed stream accepts messages")
	}
}
