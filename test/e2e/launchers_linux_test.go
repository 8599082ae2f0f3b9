//go:build integration

package e2e

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/test/harness"
)

// launchers has ways to start the program ./job, by the ID of their child. Each begins with the program that it needs.
var launchers = map[string]string{
	"direct":     `sh -c 'exec ./job'`,
	"sh":         `sh -c './job; true'`,
	"bash":       `bash -c './job; true'`,
	"background": `sh -c './job & wait'`,
	"subshell":   `sh -c '(./job; true); true'`,
	"loop":       `sh -c 'while ./job; do :; done'`,
	"pipeline":   `sh -c './job | cat'`,
	"forwarder":  `sh -c 'trap "kill \$!" TERM; ./job & wait'`,
	"nohup":      `nohup sh -c './job; true'`,
	"timeout":    `timeout 1h ./job`,
	"xargs":      `xargs -a /dev/null ./job`,
	"flock":      `flock job ./job`,
	"make":       `make -s -f job.mk`,
	"python":     `python3 -c 'import subprocess; subprocess.run("./job")'`,
	"node":       `node -e 'require("child_process").spawn("./job", {stdio: "inherit"})'`,
	"npm":        `npm start`,
}

// job is in the middle of its work when it gets the stop signal. It notes when it starts and when it finishes.
const job = `#!/bin/sh
trap 'trap "" TERM; sleep 0.5; echo "$SUPNODE_CHILD" >> finished; exit' TERM
sleep 1000 > /dev/null &
echo "$SUPNODE_CHILD" >> started
wait
`

// The two children with volumes stop last, and their timeouts exceed that of the node.
func TestProgramsBehindLaunchersFinishTheirJobs(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Config{Nodes: 1, Volumes: true, ShutdownTimeout: 90 * time.Second})
	c.Write("job", job)
	c.Write("job.mk", "all:\n\t./job\n")
	c.Write("package.json", `{"scripts": {"start": "./job"}}`)
	manifest := "name: shop\nchildren:\n"
	for _, id := range []string{"db", "queue"} {
		manifest += fmt.Sprintf("- {id: %s, dir: %q, command: /bin/sh, args: [job], volumes: [%[1]s]}\n", id, c.Path("."))
	}
	count := 2
	for id, line := range launchers {
		if _, err := exec.LookPath(strings.Fields(line)[0]); err != nil {
			t.Logf("leaving out %s: %v", id, err)
			continue
		}
		manifest += fmt.Sprintf("- {id: %s, dir: %q, command: /bin/sh, args: [-c, %q], shutdown_timeout: 30s}\n", id, c.Path("."), "exec "+line)
		count++
	}
	c.Write("shop.yaml", manifest)
	c.Run("chmod +x job")

	stops := []func(){
		func() { c.Run("supnode stop shop") },
		func() { c.Terminate("n1") },
	}
	for _, stop := range stops {
		c.Run(": > started; : > finished; supnode apply --watch 0 shop.yaml")
		c.Await(fmt.Sprintf("test $(sort -u started | wc -l) = %d", count))
		stop()
		c.Run(`test "$(sort -u started)" = "$(sort -u finished)" || { sort started finished | uniq -u; false; }`)
	}
}

func TestDeploySaysWhatASlowStopWaitsFor(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Config{Nodes: 1, Volumes: true})
	c.Write("server", `trap 'until [ -e exit ]; do sleep 0.1; done; exit' TERM; touch up; sleep 1000 & wait`)
	const manifest = `{name: shop, children: [{id: web, dir: %q, command: /bin/sh, args: [-c, "sh server; : %d"], volumes: [data]}]}`
	for version := range 2 {
		c.Write(fmt.Sprint("v", version), fmt.Sprintf(manifest, c.Path("."), version))
	}
	c.Run("supnode apply --watch 0 v0")
	c.Await("test -e up")
	c.Run("exec > progress 2>&1; supnode apply --watch 0 v1 &") // Run waits while any process holds its output
	c.Await("cat progress", "shop/web is still stopping", "1m0s", "npm start", "stop_signal_to: main")
	c.Run("touch exit")
	c.Await("cat progress", "applied v1")
}

func TestDeployDoesNotBlameAProgramForAFrozenNode(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Config{Nodes: 2, Servers: 1})
	const manifest = `{name: shop, children: [{id: web, command: /bin/sleep, args: ["100%d"], selector: {node: n2, fallback: spread}}]}`
	for version := range 2 {
		c.Write(fmt.Sprint("v", version), fmt.Sprintf(manifest, version))
	}
	c.Run("supnode apply --watch 0 v0")
	c.Must(c.Node("n2").Pause())
	progress := c.Via("n1").Run("supnode apply --watch 0 v1 2>&1", "apply running")
	c.Must(c.Node("n2").Resume())
	if strings.Contains(progress, "still stopping") {
		t.Errorf("the deploy explains a slow stop of the program, whose node was frozen:\n%s", progress)
	}
}
