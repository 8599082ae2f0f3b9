package cli

import (
	"testing"

	"github.com/supnode/supnode/cli/client"
)

func TestUpgradeHintCoversFlatCommands(t *testing.T) {
	for field, want := range map[string]bool{"command": true, "env": true, "comand": false} {
		wrong := client.Wrong{Location: "children[0]." + field, Message: "unknown field " + field}
		if got := needsUpgrade(&client.Problem{Code: "invalid_spec", Errors: []client.Wrong{wrong}}); got != want {
			t.Errorf("needsUpgrade for %s = %t, want %t", field, got, want)
		}
	}
}
