# The Go fragments of the last release's manual that its own scripts do not compile.
needs go
cat > main.go << END
package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/supnode/supnode"
	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
)

type (
	Account struct {
		Balance int
		Paid    []string
	}
	Payment struct {
		ID     string
		Amount int
	}
	Line struct{ Socket, Text string }
)

var (
	Pay     = actor.DefineCall[Payment, int]("pay")
	Push    = actor.DefineCast[Line]("push")
	sockets struct{ Send func(socket, text string) }
)

$(example 'supnode.Main(counter)')
$(example 'payUntilAnswered')

func adopt() error {
	$(example 'node.Adopt')
	return err
}

func handlers(ctx context.Context, n *node.Node, account *actor.Typed[*Account], gateway *actor.Typed[*struct{}]) (actor.Ref, error) {
	$(example 'OnCall(account')
	$(example 'OnCast(gateway')
	$(example 'PerNode')
	return replyTo, err
}
END
