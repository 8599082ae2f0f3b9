//go:build integration

package upgrade

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

// serveEnv makes the test binary an HTTP server at the address in that variable.
const serveEnv = "TEST_SERVE_HTTP"

func init() {
	if addr := os.Getenv(serveEnv); addr != "" {
		panic(http.ListenAndServe(addr, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, os.Getenv("SUPNODE_NODE"))
		})))
	}
}

// Forwarding works for every combination of old and new CLI, entry node and target node.
func TestForwardAcrossVersions(t *testing.T) {
	t.Parallel()
	ctx, c, now := startReleased(t, cluster.Releases[1])
	n1 := c.Node("n1")
	expect.NoError(t, n1.Kill())
	n1.Binary = now
	expect.NoError(t, n1.Start())
	expect.NoError(t, c.Ready(ctx, "n1"))
	self, err := os.Executable()
	expect.NoError(t, err)
	for _, target := range []string{"n1", "n2"} {
		port := machine.Base(1) + 1
		c.Via("n1").CLI("run", target, "--node", target, "--env", fmt.Sprintf("%s=127.0.0.1:%d", serveEnv, port), "--", self)
		for _, binary := range []string{c.Binary, now} {
			for _, entry := range []string{"n1", "n2"} {
				if got := getThroughForward(ctx, t, binary, c.Node(entry), fmt.Sprintf("%s/main:%d", target, port)); got != target {
					t.Errorf("%s through %s: reached %q, want %s", binary, entry, got, target)
				}
			}
		}
	}
}

func getThroughForward(ctx context.Context, t *testing.T, binary string, entry *cluster.Node, target string) string {
	// Nothing listens at the first address.
	cmd := exec.CommandContext(ctx, binary, "forward", "0", target, "--timeout", "1m", "--addr", "127.0.0.1:1,"+entry.Admin)
	cmd.Stderr = t.Output()
	out, err := cmd.StdoutPipe()
	expect.NoError(t, err)
	expect.NoError(t, cmd.Start())
	defer cmd.Wait()
	defer cmd.Process.Kill()
	addr, err := bufio.NewReader(out).ReadString(' ')
	expect.NoError(t, err)
	res, err := http.Get("http://" + strings.TrimSpace(addr))
	expect.NoError(t, err)
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	expect.NoError(t, err)
	return string(body)
}
