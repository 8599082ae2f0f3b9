package actortest

import (
	"context"
	"testing"

	"github.com/supnode/supnode/actor"
)

func TestEarlyExitIsNoFailureOfInit(t *testing.T) {
	a := Start(t, actor.Func("job", func(context.Context, struct{}) error { return nil }))
	<-a.alive.Done()
	for range 100 { // a select chooses at random
		if err := a.awaitInit(); err != nil {
			t.Fatalf("init is reported as failed: %q", err)
		}
	}
}
