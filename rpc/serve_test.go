package rpc

import (
	"context"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/expect"
)

func TestStartingNodeIsNotTakenForAnOlderOne(t *testing.T) {
	registered := make(chan struct{})
	p, err := Open(Config{Node: "n1", Listen: "127.0.0.1:0", Registered: registered})
	expect.NoError(t, err)
	defer p.Close()
	expect.Error(t, p.Call(t.Context(), "", "n1", "later", nil, nil), "still starting")
	close(registered)
	expect.Error(t, p.Call(t.Context(), "", "n1", "later", nil, nil), unserved)
}

func TestResultOfAnExpiredHandlerIsNoVerdict(t *testing.T) {
	ctx, cancel := (&request{Left: -1}).handlerContext(t.Context())
	defer cancel()
	for _, verdict := range []error{nil, &sup.Problem{Code: sup.CodeNoAvailableNode}} {
		handler := func(context.Context, sup.NodeName, []byte) (any, error) { return "refused", verdict }
		if r := new(callServer).handle(ctx, handler, nil); !r.Unknown {
			t.Errorf("the response is %+v", r)
		}
	}
}
