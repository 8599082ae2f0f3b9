//go:build integration

package alerts

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
	"github.com/supnode/supnode/test/process"
)

func replaceIn(t *testing.T, file, pattern, with string) {
	t.Helper()
	text, err := os.ReadFile(file)
	expect.NoError(t, err)
	re := regexp.MustCompile(pattern)
	if !re.Match(text) {
		t.Fatalf("%s has no %s", file, pattern)
	}
	expect.NoError(t, os.WriteFile(file, re.ReplaceAll(text, []byte(with)), 0o600))
}

// documentedSetup returns the commands with which the manual prepares Prometheus.
func documentedSetup(t *testing.T) string {
	page, err := os.ReadFile("../../docs/operating/monitoring.md")
	expect.NoError(t, err)
	block := regexp.MustCompile("(?s)```sh\n(supnode token create .*?)```").FindSubmatch(page)
	if block == nil {
		t.Fatal("monitoring.md does not create a token")
	}
	return string(block[1])
}

// The test changes only the addresses and directories in the manual's commands and in prometheus.yml.
func TestPrometheusReportsAnOutageInAClusterFromInit(t *testing.T) {
	if _, err := exec.LookPath("prometheus"); err != nil {
		t.Skip("prometheus is not installed")
	}
	t.Parallel()
	c := harness.New(t, harness.Config{Nodes: 2})
	n1, n2 := c.Node("n1"), c.Node("n2")
	dir, admins, web := c.Dir, []string{n1.Admin, n2.Admin}, machine.Addr()
	docs, err := filepath.Abs("../../docs")
	expect.NoError(t, err)
	sh := harness.NewShell(t, dir, func() []string {
		token, _ := os.ReadFile(filepath.Join(dir, "cluster", "admin.token")) // missing before init
		return []string{"BINARY=" + c.Binary, "SUPNODE_ADDR=https://" + admins[0], "SUPNODE_CA_CERT=cluster/ca.pem",
			"SUPNODE_TOKEN=" + strings.TrimSpace(string(token))}
	})

	sh.Run(fmt.Sprintf("supnode init n1=%s n2=%s; mkdir prometheus", n1.RPC, n2.RPC))
	for _, name := range c.Names() {
		n := c.Node(name)
		n.File = filepath.Join(dir, "cluster", name, "supnode.yaml")
		// The routes that init writes name a public authority.
		c.Must(n.Configure(fmt.Sprintf("{admin: {listen: %q}, cluster: {lease_ttl: 20s}, routes: null}", n.Admin)))
		c.Must(n.Start())
		defer c.Terminate(name)
	}
	sh.Await(`test "$(supnode nodes list | grep -cw up)" = 2`)
	sh.Write("setup", strings.NewReplacer("/usr/share/doc/supnode", docs, "/etc/prometheus", "prometheus").Replace(documentedSetup(t)))
	sh.Run(`PATH=${BINARY%/*}:$PATH bash -e setup`)

	config := filepath.Join(dir, "prometheus", "prometheus.yml")
	replaceIn(t, config, `targets: \[.*\]`, "targets: ["+strings.Join(admins, ", ")+"]")
	server := process.Start(t, exec.Command("prometheus", "--config.file", config, "--storage.tsdb.path", t.TempDir(), "--web.listen-address", web))
	query := func(expr string) (series []map[string]string) {
		res, err := http.PostForm("http://"+web+"/api/v1/query", map[string][]string{"query": {expr}})
		if err != nil {
			return nil
		}
		defer res.Body.Close()
		var answer struct {
			Data struct {
				Result []struct{ Metric map[string]string }
			}
		}
		_ = json.NewDecoder(res.Body).Decode(&answer) // it answers in plain text while it starts
		for _, r := range answer.Data.Result {
			series = append(series, r.Metric)
		}
		return series
	}
	await.Nil(t, "Prometheus to scrape every node", func() error {
		if up := query("up == 1"); len(up) != len(admins) {
			return fmt.Errorf("it can scrape only %v\n%s", up, server.Said())
		}
		return nil
	})

	// One service fails, while the other keeps its supervisor from looking dead.
	expect.NoError(t, os.WriteFile(filepath.Join(dir, "shop.yaml"), fmt.Appendf(nil, `{name: shop, restart_intensity: {exceeded: wait}, children: [
	  {id: db, command: /bin/sleep, args: ["1000"]},
	  {id: web, count: 2, command: /bin/sh, args: [-c, "while test ! -e %s/broken; do sleep 0.2; done; exit 3"], backoff: {initial: 1h, max: 1h}}]}`, dir), 0o600))
	sh.Run("supnode apply --watch 0 shop.yaml; touch broken")
	deadline := time.Now().Add(await.Timeout)
	const outage = `ALERTS{alertstate="firing", severity="critical", kind="service_down", supervisor="shop"}`
	for tick := time.Tick(500 * time.Millisecond); len(query(outage)) == 0; <-tick {
		if time.Now().After(deadline) || server.Ended() {
			t.Fatalf("no critical alert has fired; alerts: %v; targets that are up: %v\n%s", query("ALERTS"), query("up == 1"), server.Said())
		}
	}
	if others := query(`ALERTS{alertstate="firing", severity="critical"} unless ` + outage); len(others) > 0 {
		t.Errorf("other critical alerts fire: %v", others)
	}
	sh.Await(`supnode status | grep "critical: shop/web is down: .*status 3"`)
}
