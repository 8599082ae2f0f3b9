package request

import (
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/auth"
	sup "github.com/supnode/supnode/supervisor"
)

func TestImportRefusesNamesThatCannotBeRevoked(t *testing.T) {
	t.Parallel()
	for name, valid := range map[string]bool{".": false, "..": false, "": false, "ci.example": true} {
		errs := validateTokens(&fsm.ChangeTokens{Import: []fsm.Token{{Name: name, Role: sup.RoleAdmin, SHA256: auth.Hash("secret")}}})
		if (len(errs) == 0) != valid {
			t.Errorf("the name %q gives the errors %v", name, errs)
		}
	}
}
