//go:build integration

package docs

import (
	"os/exec"
	"testing"

	"github.com/supnode/supnode/test/machine"
)

func TestRecipes(t *testing.T) {
	t.Parallel()
	for _, tool := range []string{"go", "curl", "/usr/bin/python3", "/usr/bin/node", "/usr/sbin/nginx"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("%s is not installed", tool)
		}
	}
	machine.NeedOtherUsers(t) // in a user namespace, nginx cannot switch to its worker user
	runPart(t, recipes, build(t))
}
