//go:build integration

package alerts

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/supnode/supnode"
	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/testenv/testcluster"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

func TestMain(m *testing.M) {
	supnode.Guard()
	testcluster.Strict{Lease: machine.Lease, Abortable: await.Abortable}.Enforce()
	os.Exit(machine.Run(m))
}

func start(t *testing.T, n *node.Node, manifest string) {
	t.Helper()
	var spec sup.Spec
	expect.NoError(t, json.Unmarshal([]byte(manifest), &spec))
	_, err := n.StartSupervisor(t.Context(), spec)
	expect.NoError(t, err)
}

var idle = actor.Func("idle", func(ctx context.Context, _ struct{}) error { <-ctx.Done(); return nil })

func TestWorkloadAlerts(t *testing.T) {
	needPromtool(t)
	ca, err := rpc.NewCA(t.TempDir(), 0)
	expect.NoError(t, err)
	tls, err := ca.IssueNode(t.TempDir(), "n1", nil, 48*time.Hour)
	expect.NoError(t, err)
	release := make(chan struct{})
	defer close(release)
	stuck := actor.Func("stuck", func(context.Context, struct{}) error { <-release; return nil })
	mail := actor.DefineCast[int]("mail")
	mailer := actor.New("mailer", func(c *actor.Context, _ struct{}) (int, error) { return 0, c.SetAlarm("mail", c.Now(), mail.With(0)) })
	actor.OnCast(mailer, mail, func(*actor.Context, int, int) error { return os.ErrDeadlineExceeded })
	var dataDir string
	c := supnodetest.Start(t, 1, supnodetest.Behaviors(stuck, idle, mailer), supnodetest.Config(func(cfg *node.Config) {
		cfg.LeaseTTL, cfg.RPC.TLS, dataDir = 20*time.Second, (*node.TLSFiles)(&tls), cfg.DataDir
		cfg.Exec = node.ExecConfig{Enabled: true, Allow: []string{"/**"}}
	}))
	n := c.Node("n1")
	start(t, n, `{"name": "fine", "children": [{"id": "w", "behavior": "idle"}]}`)
	before := scrape(t, c)

	const crash = `"id": "w", "command": "/bin/sh", "args": ["-c", "sleep 0.3; exit 1"]`
	start(t, n, `{"name": "loop", "restart_intensity": {"max_restarts": 100, "within": "1s"}, "children": [{`+crash+`}]}`)
	start(t, n, `{"name": "tree", "children": [{"id": "sub", "supervisor": {"children": [{`+crash+`, "backoff": {"initial": "1h", "max": "1h"}}]}}]}`)
	start(t, n, `{"name": "failed", "restart_intensity": {"max_restarts": 0, "within": "1s"}, "children": [{`+crash+`}]}`)
	expect.NoError(t, os.MkdirAll(filepath.Join(dataDir, "logs", "noisy", "w.log"), 0o700))
	start(t, n, `{"name": "noisy", "children": [{"id": "w", "command": "/bin/sh", "args": ["-c", "while echo x; do sleep 0.3; done"]}]}`)
	start(t, n, `{"name": "stuck", "children": [{"id": "w", "behavior": "stuck", "shutdown_timeout": "1ms"}]}`)
	start(t, n, `{"name": "jobs", "children": [{"id": "j", "command": "/bin/false", "schedule": {"every": "1s", "timeout": "1s"}}]}`)
	start(t, n, `{"name": "mail", "children": [{"id": "w", "behavior": "mailer"}]}`)
	terminate(t, n, sup.Key{Supervisor: "stuck", Child: "w"})

	// Scrape while the crash-looping child is running, when its alert is most likely to be missed.
	during := scrapeWhen(t, c, `state="crashing",supervisor="loop"`, `state="ready",supervisor="loop"`,
		`state="crashing",supervisor="tree"`, `failed\{.*supervisor="failed"`, `actors_hanging`, `exec_logs_blocked`, `schedule_overdue`, `schedule_failed`,
		`kind="child_hanging"`, `kind="logs_lost"`, `kind="job_failed"`, `kind="alarm"`, `kind="service_down".*supervisor="tree"`)
	expectAlerts(t, before, during, map[string]int{
		`alertname="SupnodeCrashLoop", supervisor=~"loop|tree"`:    2,
		`alertname="SupnodeSupervisorDegraded", supervisor="tree"`: 1,
		`kind="service_down", supervisor="tree"`:                   1,
		`alertname="SupnodeTooManyRestarts", supervisor="failed"`:  1,
		`alertname="SupnodeJobFailed", supervisor="jobs"`:          1,
		`alertname="SupnodeJobOverdue", supervisor="jobs"`:         1,
		`kind="alarm", supervisor="mail"`:                          1,
		`alertname="SupnodeChildHangs"`:                            1,
		`alertname="SupnodeLogsAreLost"`:                           1,
		`alertname="SupnodeCertificateExpires"`:                    1,
		`supervisor="fine"`:                                        0,
	})
}

func TestProblemAlertHasTheSeverityOfItsKind(t *testing.T) {
	needPromtool(t)
	disk := machine.MountTmpfs(t, t.TempDir(), "size=8m")
	c := supnodetest.Start(t, 1, supnodetest.Config(func(cfg *node.Config) {
		cfg.LeaseTTL, cfg.Exec = 20*time.Second, node.ExecConfig{Enabled: true, Uploads: filepath.Join(disk, "uploads")}
	}))
	before := scrape(t, c)
	expect.NoError(t, os.WriteFile(filepath.Join(disk, "other"), make([]byte, 7800<<10), 0o600))
	expectAlerts(t, before, scrape(t, c), map[string]int{`alertname="SupnodeProblem", kind="disk_low", severity="warning"`: 1})
}

func TestClusterAlerts(t *testing.T) {
	needPromtool(t)
	c := supnodetest.Start(t, 3, supnodetest.Behaviors(idle), supnodetest.Config(func(cfg *node.Config) {
		cfg.Exec = node.ExecConfig{Enabled: true, Allow: []string{"/**"}}
	}))
	victim := c.Follower()
	start(t, c.Node(victim), fmt.Sprintf(`{"name": "db", "children": [{"id": "w", "behavior": "idle", "selector": {"node": %q}}]}`, victim))
	start(t, c.Node(victim), `{"name": "kept", "children": [{"id": "w", "on_disconnect": "keep", "command": "/bin/sleep", "args": ["999"]}]}`)
	var healthy sample
	c.Wait("all servers to be up", func() bool {
		healthy = scrape(t, c)
		return healthy.count(`server_up`) == 9
	})
	expectAlerts(t, healthy, healthy, map[string]int{`job="a"`: 0})
	expectAlerts(t, healthy, nil, map[string]int{`alertname="SupnodeIsSilent"`: 1})

	c.CutOff(victim)
	var partitioned sample
	c.Wait("the partition to be noticed", func() bool {
		partitioned = scrapeWhen(t, c, `lease_lapses`)
		return partitioned.count(`state="pending"`) == 2 && partitioned.count(`has_leader`) == 2 && partitioned.count(`server_up.*server="`+string(victim)) <= 1
	})
	expectAlerts(t, healthy, partitioned, map[string]int{
		`alertname="SupnodeNodeCutOff"`:                                    1,
		`alertname="SupnodeChildrenDisconnected", supervisor="kept"`:       1,
		`alertname="SupnodeNodeLost"`:                                      1,
		fmt.Sprintf(`alertname="SupnodeServerBehind", server=%q`, victim):  1,
		fmt.Sprintf(`alertname="SupnodeLeaseLapsed", instance=%q`, victim): 1,
		`alertname="SupnodeChildrenWaitForANode", supervisor="db"`:         1,
		`alertname=~"SupnodeNoLeader|SupnodeCrashLoop"`:                    0,
	})

	c.CutOff(c.Leader())
	c.Wait("quorum loss", func() bool { return scrape(t, c).count(`has_leader`) == 0 })
	expectAlerts(t, healthy, scrape(t, c), map[string]int{`alertname="SupnodeNoLeader"`: 1, `alertname="SupnodeNodeCutOff"`: 0})
}

func TestSlowCommitAlert(t *testing.T) {
	needPromtool(t)
	c := supnodetest.Start(t, 3, supnodetest.Config(func(cfg *node.Config) { cfg.LeaseTTL = 20 * time.Second }))
	leader, before := c.Leader(), scrape(t, c)
	c.CutOff(leader)
	heal := time.AfterFunc(600*time.Millisecond, func() { c.Heal(leader) })
	defer heal.Stop()
	start(t, c.Node(leader), `{"name": "delayed"}`)
	start(t, c.Node(leader), `{"name": "next"}`) // by now the first commit has been measured
	expectAlerts(t, before, scrape(t, c), map[string]int{`alertname="SupnodeSlowCommits"`: 1})
}

// terminate asks for a child's removal without waiting for it to stop.
func terminate(t *testing.T, n *node.Node, k sup.Key) {
	t.Helper()
	_, err := backend.Of(n).DoCommitted(t.Context(), fsm.Command{TerminateChild: &fsm.TerminateChild{Key: k}}, "")
	expect.NoError(t, err)
}
