//go:build integration

package httpclient

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/test/expect"
)

func TestStalledClientDoesNotBlameTheNode(t *testing.T) {
	const addrVariable, interval = "SUPNODE_TEST_STALLED_CLIENT", time.Second
	if addr := os.Getenv(addrVariable); addr != "" {
		c, err := New([]string{addr}, strconv.Itoa(os.Getpid())) // the token tells the node which process to stop
		expect.NoError(t, err)
		defer c.Close()
		c.healthInterval = interval
		_, err = c.Do(t.Context(), Request{Method: http.MethodPost, Path: []string{"slow"}})
		expect.NoError(t, err)
		return
	}
	t.Parallel()
	var checks atomic.Int32
	repeated, finish := context.WithCancel(t.Context())
	node := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		pid, _ := strconv.Atoi(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
		switch {
		case r.URL.Path != "/healthz":
		case checks.Add(1) == 1 && pid > 0:
			_ = syscall.Kill(pid, syscall.SIGSTOP)
			time.Sleep(interval)
			_ = syscall.Kill(pid, syscall.SIGCONT)
		default:
			finish()
		}
		<-repeated.Done()
	}))
	defer node.Close()
	defer finish()
	client := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=^"+t.Name()+"$")
	client.Env = append(os.Environ(), addrVariable+"="+node.URL)
	if out, err := client.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
