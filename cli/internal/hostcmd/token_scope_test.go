package hostcmd

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/internal/api/auth"
	"github.com/supnode/supnode/supervisor"
)

// A mistake in the flags, such as an unset variable, must not create an unlimited token.
func TestScopeFlagsLimitTheTokenOrFail(t *testing.T) {
	for flags, wantError := range map[string]string{
		"--app=shop --host=Shop.Example.com --data": "",
		"--app=": "is not the name of an app", "--app=shop,blog": "is not the name of an app", "--app=*": "is not the name of an app",
		"--secret=db": "requires --app", "--logs": "requires --app", "--app=shop --port=http": "is not a port",
	} {
		cmd, grant, body := &cobra.Command{}, auth.Grant{Role: supervisor.RoleOperator}, map[string]any{}
		addScopeFlags(cmd, &grant.Scope)
		if err := cmd.ParseFlags(strings.Fields(flags)); err != nil {
			t.Fatal(err)
		}
		switch err := addScope(cmd, body, grant); {
		case wantError == "" && (err != nil || body["scope"] == nil):
			t.Errorf("%s: got the body %v and %v, want a scope", flags, body, err)
		case wantError != "" && (err == nil || !strings.Contains(err.Error(), wantError)):
			t.Errorf("%s: got %v, want an error with %q", flags, err, wantError)
		}
	}
}
