//go:build integration

package cli_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/rpc"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
	"github.com/supnode/supnode/test/process"
)

// initRig is a cluster from supnode init, with TLS and tokens, whose nodes also have a socket.
type initRig struct {
	user
	base  int
	nodes map[string]*process.Process
}

func newInitRig(t *testing.T, names ...string) initRig {
	if testing.Short() {
		t.Skip("runs real nodes")
	}
	t.Parallel()
	dir, err := os.MkdirTemp("", "init") // short, for the sockets
	expect.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	r := initRig{user{t, dir}, machine.Base(len(names)), map[string]*process.Process{}}
	line := "init"
	for i, name := range names {
		line += fmt.Sprintf(" %s=127.0.0.1:%d", name, r.base+i+1)
	}
	r.run(line, "Saved the connection")
	r.run("context use cluster", "")
	for _, name := range names {
		file := "cluster/" + name + "/supnode.yaml"
		text := regexp.MustCompile(`(?s)\nroutes:.*?(\n\n|$)`).ReplaceAllString(r.read(file), "\n") // it names a public authority
		r.write(file, strings.NewReplacer("\nadmin:", "\nadmin:\n  socket: admin.sock", "\ncluster:", "\ncluster:\n  lease_ttl: 10s").Replace(text))
		r.start(name)
	}
	r.awaitUp(len(names))
	return r
}

func (r initRig) read(name string) string {
	text, err := os.ReadFile(filepath.Join(r.dir, name))
	expect.NoError(r.t, err)
	return string(text)
}

// socket returns the flag that selects the admin socket of a node.
func (r initRig) socket(name string) string {
	return " --addr unix:" + filepath.Join(r.dir, "cluster", name, "admin.sock")
}

func (r initRig) start(name string) {
	r.nodes[name] = process.Start(r.t, r.command("start --config cluster/"+name+"/supnode.yaml"))
	r.nodes[name].MustKeepRunning()
}

func (r initRig) awaitUp(n int) {
	r.t.Helper()
	await.Nil(r.t, "the nodes to be up", func() error {
		if out, err := r.command("nodes list").CombinedOutput(); strings.Count(string(out), " up ") != n {
			return fmt.Errorf("%v: %s", err, out)
		}
		return nil
	})
}

func (r initRig) await(line, want string) {
	r.t.Helper()
	await.Nil(r.t, line, func() error {
		if out, _ := r.command(line).CombinedOutput(); !strings.Contains(string(out), want) {
			return fmt.Errorf("%q is not in:\n%s", want, out)
		}
		return nil
	})
}

func (r initRig) refuses(line, want string) {
	r.t.Helper()
	if out, err := r.command(line).CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
		r.t.Fatalf("%s: %v; want a failure and %q in:\n%s", line, err, want, out)
	}
}

func TestTokensOfAClusterFromInit(t *testing.T) {
	r := newInitRig(t, "n1", "a1")
	socket := r.socket("n1")
	r.run("token list", "in tokens_file")
	out, err := r.command("token create ci --role operator --expires 90d").Output()
	expect.NoError(t, err)
	ci := " --token " + strings.TrimSpace(string(out))
	r.run("token list", time.Now().AddDate(0, 0, 90).UTC().Format("2006-"))
	r.refuses("token list"+ci, "admin role")
	r.refuses("token create x --role viewer --expires 0d", "positive duration")
	r.refuses("token import cluster/tokens.yaml", "already stores")

	agent, server := fmt.Sprintf("https://127.0.0.1:%d", r.base+1002), fmt.Sprintf("https://127.0.0.1:%d", r.base+1001)
	r.refuses("ps --ca-cert cluster/ca.pem --addr "+agent+ci, fmt.Sprintf("127.0.0.1:%d", r.base+1001))
	r.run("nodes list --ca-cert cluster/ca.pem --addr "+agent+","+server+ci, "a1")
	r.run("nodes list"+r.socket("a1"), "n1")
	r.refuses("nodes drain n1"+r.socket("a1"), "rpc.agents")

	r.run("snapshot save backup"+socket, "")
	r.run("token revoke ci", "revoked")
	r.refuses("ps"+ci, "token")
	r.run("token revoke admin", "revoked\nsupnode: warning: that was the last admin token")
	r.refuses("ps", "token")
	r.run("token create rescue --role admin -o json"+socket, `"token": "supnode_`)
	for _, line := range []string{"by=admin role=admin", "action=create-token object=\"ci (operator)\"", "action=revoke-token", "by=socket", "action=save-snapshot"} {
		r.nodes["n1"].Says(line)
	}

	// The backup is older than the server's copy of the tokens.
	r.nodes["a1"].Kill()
	r.nodes["n1"].Leaves(syscall.SIGTERM)
	r.run("raft recover cluster/n1/data --from backup --yes", `keeps the API tokens ["rescue"].`)
	r.start("n1")
	r.await("token list"+socket, "rescue ")
	r.refuses("ps"+ci, "unknown token")
	r.refuses("ps", "unknown token")
}

func TestRejectedTokensFileIsAProblem(t *testing.T) {
	r := newInitRig(t, "n1", "a1")
	r.write("cluster/n1/tokens.yaml", "{")
	r.await("status", "warning: n1: cannot reload admin.tokens_file")
}

func TestReplacedCAShutsOutANodeThatLacksIt(t *testing.T) {
	r := newInitRig(t, "n1", "a1")
	r.run("tls init --dir new n1=127.0.0.1", "")
	r.write("cluster/n1/ca.pem", r.read("cluster/ca.pem")+r.read("new/ca.pem"))
	r.await("status", "its rpc.tls.ca differs")

	r.write("cluster/n1/ca.pem", r.read("new/ca.pem")) // too early
	r.await("status", "the previous files of rpc.tls are still in use")

	ca, err := rpc.LoadCA(filepath.Join(r.dir, "new"))
	expect.NoError(t, err)
	_, err = ca.IssueNode(filepath.Join(r.dir, "brief"), "n1", []string{"127.0.0.1"}, 20*24*time.Hour)
	expect.NoError(t, err)
	r.write("cluster/n1/n1.pem", r.read("brief/n1.pem"))
	r.write("cluster/n1/n1-key.pem", r.read("brief/n1-key.pem"))
	r.nodes["n1"].Says("no longer trusted")
	r.refuses("secrets list --timeout 1s"+r.socket("a1"), "leader")
	r.await("status"+r.socket("n1"), "expires in 19 days")
}
