//go:build integration

package browser

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/chromedp/cdproto/security"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
	"github.com/supnode/supnode/test/process"
)

const shop = `name: shop
backups: {pgdata: {method: postgres}}
children:
  - id: db
    image: REGISTRY/shop/postgres:17
    secrets: {POSTGRES_PASSWORD: shop-db}
    volumes: ["/usr:/usr:ro", "pgdata:/var/lib/postgresql/data"]
    ready: {command: [pg_isready, -h, 127.0.0.1, -U, postgres]}
  - id: web
    image: REGISTRY/shop/web:1
    count: 2
    after: [db]
    container_port: 80
    route: {hosts: [shop.test], tls: "off"}
`

// startFromInit starts a node with the files of supnode init. Only its directories and what a sandbox lacks differ.
func startFromInit(s *harness.Sandbox) {
	s.Run("supnode init --containers n1=127.0.0.1; mkdir /run/supnode /run/volumes")
	config := s.Path("cluster/n1/supnode.yaml")
	s.Must(cluster.Configure(config, fmt.Sprintf(`{node: {data_dir: /run/data}, cluster: {lease_ttl: 20s}, routes: {acme: null},
		exec: {uploads: %q, volumes: /run/volumes, cgroup: "off", containers: {volumes: [/usr]}}}`, s.Path("uploads"))))
	s.UseStorage("n1")
	node := process.Start(s, exec.Command(harness.Supnode(s), "start", "--config", config))
	node.MustKeepRunning()
	s.Cleanup(func() { node.Leaves(syscall.SIGTERM) })
	s.Await("supnode nodes list", "up")
}

func TestTwoUsersOperateAnAppOfContainersOverHTTPS(t *testing.T) {
	machine.SkipUnlessRelease(t) // the other tests cover each page with commands
	s := harness.EnterSandboxWith(t, "", asSupnode+"=")
	if s == nil {
		return
	}
	needBrowser(t)
	if _, err := exec.LookPath("restic"); err != nil {
		t.Skip("needs restic")
	}
	s.Push("first", "shop/web:1", "")
	s.Push("second", "shop/web:2", "")
	s.PushPostgres()
	startFromInit(s)
	s.Must(os.CopyFS(s.Path("repository"), os.DirFS("../e2e/testdata/restic")))
	s.Run(`printf p4ss | supnode secrets put shop-db; (cd repository; mkdir data index locks snapshots)
		echo RESTIC_PASSWORD=choose-a-long-password | supnode backups setup $PWD/repository --env-file -`)
	signIn := func(token, route string) *tab {
		b := open(t, "about:blank")
		call(b, security.SetIgnoreCertificateErrors, security.SetIgnoreCertificateErrorsParams{Ignore: true}) // users import ca.pem
		b.do(chromedp.Navigate("https://127.0.0.1:8101/#/" + route))
		b.sees("h1", "Log in")
		b.do(chromedp.SendKeys(chromedp.CSS("#token"), token+kb.Enter))
		return b
	}
	const visit = "busybox wget -qO- --header 'Host: shop.test' 127.0.0.1"
	sql := func(statement string) string {
		return "supnode exec shop/db -- psql -U postgres -Atc '" + statement + "'"
	}

	ann := signIn(s.Run("cat cluster/admin.token"), "apply")
	ann.fill("#manifest", s.Expand(shop))
	ann.press("Preview changes")
	ann.press("Apply")
	ann.sees(".status-line", "3/3 ready")
	s.Await(visit, "first")

	bob := signIn(s.Run("supnode token create bob --role operator 2> /dev/null"), "supervisor/shop")
	ann.press("Edit")
	ann.manifest()
	bob.scale("3")
	bob.press("Scale")
	bob.sees("#toast", "shop/web scaled")
	const upgrade = `{ const e = document.querySelector("#manifest"); e.value = e.value.replace(/web:1@sha256:\w+/, "web:2"); e.dispatchEvent(new Event("input")) }`
	eval[bool](ann, upgrade)
	ann.press("Preview changes")
	ann.sees("[role=alert]", "shop has changed since you opened the editor")
	ann.press("Discard my text and reload")
	ann.until("the scaled manifest", `document.querySelector("#manifest:not([readonly])")?.value.includes("count: 3")`)
	eval[bool](ann, upgrade)
	ann.press("Preview changes")
	ann.sees(".changes ins", "web:2")
	ann.lacks(".changes", "postgres")
	ann.press("Apply")
	ann.sees(".rollout", "Rollout succeeded")
	s.Run(visit, "second")

	bob.visit("history/shop?sort=revision")
	bob.sees(".grid", "(image)")
	bob.confirm("Roll back", "shop rolled back to revision 1")
	s.Run(visit, "first")

	s.Run(sql("create table orders as select 4711 as id") + "; supnode backups run shop/pgdata; " + sql("delete from orders"))
	ann.press("Backups")
	ann.sees("table tr", "shop/pgdata OK postgres")
	ann.confirm("Restore", "shop/pgdata was restored")
	s.Await(sql("select id from orders"), "4711")
	s.Await(visit, "first")
}
