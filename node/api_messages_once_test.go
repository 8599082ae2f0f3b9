package node

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/supnode/supnode/internal/api/reqctx"
	"github.com/supnode/supnode/test/machine"
)

// A restart in place records who requested it.
func TestOnceKeepsTheRequestersName(t *testing.T) {
	t.Parallel()
	n := startAlone(t.Context(), t, machine.Addr())
	for _, key := range []string{"", "key"} {
		reply, err := n.backend().Once(reqctx.WithRequester(t.Context(), "ann"), key, nil, func(ctx context.Context) (json.RawMessage, error) {
			return json.Marshal(reqctx.Requester(ctx))
		})
		if string(reply) != `"ann"` || err != nil {
			t.Errorf("with the key %q, the requester is %s: %v", key, reply, err)
		}
	}
}
