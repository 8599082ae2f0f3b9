//go:build integration

package browser

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
)

func TestVolumeIsBackedUpAndRestored(t *testing.T) {
	if _, err := exec.LookPath("restic"); err != nil {
		t.Skip("needs restic")
	}
	t.Parallel()
	repository := t.TempDir()
	c := startNodes(t, 1)
	c.ask("POST", "/v1/supervisors", `{"name": "shop", "backups": {"data": "live"},
		"children": [{"id": "db", "command": "/bin/sleep", "args": ["1000"], "volumes": ["data"]}]}`)
	b := open(t, c.page("n1"))
	b.press("shop")
	b.sees("main > .facts", "Volumes data on n1")
	b.sees("main > .facts", "Last backup data None yet backups are not set up")
	b.press("Backups")
	b.sees("main", "backups are not set up")
	b.sees("table", "None yet")
	c.Run(fmt.Sprintf("echo RESTIC_PASSWORD=swordfish | supnode backups setup %q --env-file -", repository))
	b.sees("main", repository)
	b.confirm("Back up", "shop/data is done")
	b.press("Secrets")
	b.sees("table tr", "(backups)")
	b.lacks("table", "Unused")
	b.visit("supervisor/shop")
	b.sees("main > .facts", "Last backup data OK")
	b.press("Backups")
	b.press("Restore")
	b.sees("dialog", "shop/db will be stopped and started again")
	b.press("Restore")
	b.sees("#toast", "shop/data was restored")
	c.Await("supnode backups list -o json", `"replaced"`)
	b.visit("")
	b.visit("backups") // with a status from after the restore
	b.sees("table", "shop/data")
	const rowText = `[...document.querySelectorAll("tr")].find((r) => r.innerText.includes("shop/data")).innerText`
	if row := eval[string](b, rowText); strings.Contains(row, "None yet") {
		t.Errorf("after a restore, the volume's row is %q", row)
	}

	c.ask("POST", "/v1/supervisors", `{"name": "slow", "backups": {"data": {"command": ["/bin/sleep", "1000"]}},
		"children": [{"id": "db", "command": "/bin/sleep", "args": ["1000"], "volumes": ["data"]}]}`)
	b.sees("main", "Running: the backup of slow/data")
	b.confirm("Cancel", "Cancelled the backup of slow/data")
	b.sees("table", "the backup was cancelled")
}
