//go:build integration

package browser

import (
	"testing"
)

func TestVolumesAreListedWithTheirUsers(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	c.ask("POST", "/v1/supervisors", `{"name": "shop", "children": [{"id": "db", "command": "/bin/sleep", "args": ["1000"], "volumes": ["data"]}]}`)
	b := open(t, c.page("n1"))
	b.press("Volumes")
	for _, text := range []string{"shop/data", "n1", "In use", "shop/db"} {
		b.sees("table", text)
	}
}
