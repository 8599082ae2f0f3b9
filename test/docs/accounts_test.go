//go:build integration

package docs

import "testing"

func TestAppsHaveAccountsOfTheirOwn(t *testing.T) {
	t.Parallel()
	runSteps(t, "testdata/accounts.sh", build(t), []step{
		bootHosts(t, "", "1 2", "python3", "git", "busybox"), {run: read(t, "testdata/accounts.sh"), expect: []string{"…", "passed"}},
	})
}
