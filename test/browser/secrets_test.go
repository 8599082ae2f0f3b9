//go:build integration

package browser

import (
	"testing"
)

func TestSecretsAreListedWithoutValues(t *testing.T) {
	c := start(t)
	c.ask("PUT", "/v1/secrets/shop-db", `"hunter2"`)
	c.ask("POST", "/v1/supervisors", `{"name": "shop", "children": [{"id": "web", "command": "/bin/sleep", "args": [1000], "secrets": {"PASSWORD": "shop-db"}}]}`)
	b := open(t, c.page("n1"))
	b.press("Secrets")
	b.sees("table", "shop-db")
	b.sees("table", "Not encrypted")
	b.sees("table", "shop/web")
	b.until("no value", `!document.body.textContent.includes("hunter2")`)
}
