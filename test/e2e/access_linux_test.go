//go:build integration

package e2e

import (
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/host/localpeer"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

func TestViewersReadNoArgumentsOrValues(t *testing.T) {
	t.Parallel()
	tokens := harness.NewShell(t, t.TempDir(), nil).Write("tokens.yaml",
		"- {name: screen, role: viewer, token: the-viewers-secret}\n- {name: ci, role: operator, token: the-operators-secret}\n")
	c := harness.New(t, harness.Config{Nodes: 2, Servers: 1, Uploads: true, Settings: "admin: {tokens_file: " + tokens + "}"})
	c.StartNodes(c.Names()...)
	server, agent := c.Via("n1"), c.Via("n2")
	const viewer, operator = "export SUPNODE_TOKEN=the-viewers-secret; ", "export SUPNODE_TOKEN=the-operators-secret; "
	manifest := server.Write("shop.yaml", `name: shop
children:
  - id: web
    command: /bin/sh
    args: [-c, exec sleep 1000, hunter2]
    env: {DATABASE_URL: "postgres://shop:hunter2@db"}
    files: {app.conf: {content: hunter2}}
    ready: {command: [/bin/sh, -c, "true", hunter2]}
    liveness: {http: "http://u:hunter2@127.0.0.1:1/up?key=hunter2", headers: {Authorization: hunter2}, interval: 1h}
  - id: jobs
    supervisor:
      strategy: simple_one_for_one
      child_template: {command: /bin/sh, args: [-c, exec sleep 1000], env: {KEY: hunter2}}
`)
	server.Await(operator + "supnode apply --watch 0 " + manifest)
	const read = `supnode ps -o json; supnode show shop/web; supnode sup show shop/jobs -o json; supnode status -o json`
	for _, at := range []*harness.Shell{server, agent} {
		at.Await(operator+read, "hunter2")
		if seen := at.Run(viewer+read, "DATABASE_URL", "app.conf", "KEY", "/bin/sh"); strings.Contains(seen, "hunter2") {
			t.Errorf("a viewer reads a password:\n%s", seen)
		}
	}
}

func TestOtherUsersCannotUseANodeWithoutTokens(t *testing.T) {
	machine.NeedOtherUsers(t)
	machine.NeedPrograms(t, "setpriv", "curl")
	if !localpeer.Supported() {
		t.Skip("needs sock_diag")
	}
	t.Parallel()
	const get = `setpriv --reuid 4242 --regid 4242 --clear-groups curl -s --noproxy '*' "$SUPNODE_ADDR"`
	closed := harness.Start(t, harness.Config{Nodes: 1}).Via("n1")
	closed.Run(get+"/v1/supervisors", "forbidden", "user 4242")
	closed.Run(get + "/readyz -f")
	harness.Start(t, harness.Config{Nodes: 1, Settings: "admin: {insecure: true}"}).Via("n1").Run(get + "/v1/supervisors -f")
}

func TestReferencesAreRefusedOrEscapedOnEveryPath(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Config{Nodes: 1}).Via("n1")
	s.Run("echo hunter2 | supnode secrets put db")
	const manifest = `name: shop
children:
  - {id: web, count: 1, command: /bin/sh, args: [-c, 'echo "<$A $0>"; exec sleep 1000', "$${PW}"], env: {A: "$${A}"}, secrets: {PW: db}}
  - id: jobs
    supervisor:
      strategy: simple_one_for_one
      child_template: {command: /bin/sh, args: [-c, 'echo "<$A $0>"; exec sleep 1000'], env: {A: "$${B}"}, secrets: {PW: db}}
`
	s.Write("wrong.yaml", strings.Replace(manifest, "$${PW}", "${PW}", 1))
	s.Refuses("supnode apply wrong.yaml", "shop/web", "arg_secrets: {PW: db}")
	s.Refuses("supnode validate wrong.yaml", "arg_secrets: {PW: db}")
	s.Refuses("supnode apply --dry-run wrong.yaml", "arg_secrets: {PW: db}")
	s.Refuses("supnode run job --env 'A=${TYPO}' -- /bin/sleep 1", "${TYPO} in env.A")

	s.Run("supnode apply --watch 0 " + s.Write("shop.yaml", manifest))
	s.Await("supnode logs shop/web.1", "<${A} ${PW}>")
	s.Run("supnode sup export shop | supnode apply --dry-run -", "none")
	s.Run("supnode scale shop/web 2")
	s.Await("supnode logs shop/web.2", "<${A} ${PW}>")
	s.Run("sed s/1000/999/ shop.yaml | supnode apply --watch 0 -")
	s.Run("supnode rollback shop --dry-run && supnode rollback shop")
	s.Run("supnode run --from shop/web -- /usr/bin/printenv A", "${A}")

	const start = `curl -s --noproxy '*' -H 'Content-Type: application/json' "$SUPNODE_ADDR/v1/supervisors/shop%2Fjobs/children" -d `
	s.Run(start+`'{"args": ["${PW}"]}'`, "invalid_spec", "arg_secrets")
	s.Run(start + `'{"args": ["$${PW}"]}' -f`)
	s.Await("supnode logs shop/jobs", "<${B} ${PW}>")
}
