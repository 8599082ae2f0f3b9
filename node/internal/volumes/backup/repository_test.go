package backup

import (
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/service"
)

func TestRepositoryCannotBeReverted(t *testing.T) {
	for name, refused := range map[string]bool{secretName: true, "token": false} {
		var r service.Request
		r.Command.RevertSecret = &fsm.RevertSecret{Name: name}
		if p := refuseRevert(t.Context(), nil, &r); (p != nil) != refused {
			t.Errorf("%s: got %v", name, p)
		}
	}
}
