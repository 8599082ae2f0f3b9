package cli

import (
	"testing"

	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/supervisor"
)

func TestUpgradeHintCoversFlatCommands(t *testing.T) {
	for field, want := range map[string]bool{"command": true, "env": true, "comand": false} {
		wrong := httpclient.Wrong{Location: "children[0]." + field, Kind: supervisor.UnknownField, Message: "unknown field " + field}
		if got := session.NeedsUpgrade(&httpclient.Problem{Code: "invalid_spec", Errors: []httpclient.Wrong{wrong}}); got != want {
			t.Errorf("needsUpgrade for %s = %t, want %t", field, got, want)
		}
	}
}
