//go:build integration

package deploys

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

// TestRequestsDuringAMigration sends a request while the update from v2 to v3 is migrating. It lets the migration
// end once the request has said what it waits for.
func TestRequestsDuringAMigration(t *testing.T) {
	const waits = "/web is starting"
	app, base := machine.Program(t, "test/deploys/app"), machine.Base(4)
	c := harness.New(t, harness.Config{Nodes: 2, Servers: 1})
	for i, name := range c.Names() {
		c.Must(c.Node(name).Configure(fmt.Sprintf("routes: {http: '127.0.0.1:%d', https: '127.0.0.1:%d'}", base+1+2*i, base+2+2*i)))
	}
	c.StartNodes(c.Names()...)
	for _, row := range []struct {
		name, request string // APP is the supervisor
		says          string // while it waits
		cancels       bool   // the user then runs sup cancel
		want          string
	}{
		{"second-deploy", "apply APP-v4.yaml", cancelAdvice, false, "update exits 0, request exits 0, serves v4"},
		{"retry", "apply APP-v3.yaml", waits, false, "update exits 0, request exits 0, serves v3"},
		{"cancelled-retry", "apply APP-v3.yaml", waits, true, "update exits 1, request exits 1, serves v2, interrupted"},
		{"older-rollback", "rollback APP 1", waits, false, "update exits 0, request exits 0, serves v1"},
		{"rollback", "rollback APP", "rolled back", false, "update exits 1, request exits 0, serves v2, interrupted"},
		{"restart", "restart APP/worker", waits, false, "update exits 0, request exits 0, serves v3"},
		{"drain", "nodes drain n1 --wait", "n1: 1 left to move", false, "update exits 0, request exits 0, serves v3"},
	} {
		name := row.name
		c.Write(name+"/schema.v2", "")
		for _, version := range []string{"v1", "v2", "v3", "v4"} {
			c.Write(name+"-"+version+".yaml", fmt.Sprintf(migratingManifest, name, app, c.Path(name), version))
		}
		c.Run(fmt.Sprintf("supnode apply --watch 0 %s-v1.yaml; supnode apply --watch 0 %[1]s-v2.yaml", name))
		update := startCommand(c, "apply --watch 0 "+name+"-v3.yaml")
		c.Await("supnode logs "+name+"/web", "migrating to v3")

		request := startCommand(c, strings.ReplaceAll(row.request, "APP", name))
		await.Nil(t, name+" explains itself", func() error { return harness.Lacks(request.printed.String(), row.says) })
		if row.cancels {
			c.CLI("sup", "cancel", name)
			update.wait()
		}
		c.Write(name+"/gate", "")
		got := fmt.Sprintf("update exits %d, request exits %d", update.wait(), request.wait())
		got += ", serves " + awaitPage(t, fmt.Sprint("127.0.0.1:", base+1), name+".test")
		if _, err := os.Stat(c.Path(filepath.Join(name, "schema.v3"))); err != nil {
			got += ", interrupted"
		}
		if got != row.want {
			t.Errorf("%s\ngot:  %s\nwant: %s\n%s\n%s", name, got, row.want, &update.printed, &request.printed)
		}
		c.CLI("stop", name)
	}
}

const migratingManifest = `name: %[1]s
selector: {node: n1, fallback: least_loaded}
restart_intensity: {exceeded: wait}
children:
  - {id: worker, command: /bin/sleep, args: [1000]}
  - id: web
    command: %[2]s
    args: [web, -state=%[3]s, -gate=%[3]s/gate, -migrate=1h, -version=%[4]s]
    init_timeout: 1h
    route: {hosts: [%[1]s.test], tls: "off"}
    update: {monitor: 0s}
`

// A command is a run of supnode in the background.
type command struct {
	*exec.Cmd
	printed output
}

func startCommand(c *harness.Cluster, line string) *command {
	cmd := &command{Cmd: exec.CommandContext(c.Ctx, c.Binary, strings.Fields(line)...)}
	cmd.Dir, cmd.Stdout, cmd.Stderr = c.Dir, &cmd.printed, &cmd.printed
	cmd.Env = append(os.Environ(), "SUPNODE_ADDR=http://"+c.Node("n1").Admin, "SUPNODE_CONFIG_DIR="+c.Dir)
	c.Must(cmd.Start())
	return cmd
}

// wait returns the exit status. It can be repeated.
func (cmd *command) wait() int {
	_ = cmd.Wait() // the status tells
	return cmd.ProcessState.ExitCode()
}

// awaitPage returns the front page of a site once it works.
func awaitPage(t *testing.T, addr, host string) (page string) {
	q, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+addr, nil)
	q.Host = host
	await.Nil(t, host+" serves", func() (err error) {
		page, err = fetchPage(q)
		return err
	})
	return page
}
