//go:build integration

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"os"
	"testing"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

func TestRouteBecomesStickyWithoutARestart(t *testing.T) {
	t.Parallel()
	n1, addr := newHost(t, "n1", nil), machine.Addr()
	n1.configure("routes: {http: %q}", addr)
	n1.start()
	self, err := os.Executable()
	n1.Must(err)
	jar, err := cookiejar.New(nil)
	n1.Must(err)
	visitor := &http.Client{Jar: jar, Timeout: await.Timeout}
	port, processes := machine.Base(3)+1, map[string]bool{}
	for _, want := range []int{3, 1, 3} {
		n1.Write("app.yaml", fmt.Sprintf(`{name: shop, children: [{id: web, count: 3, command: %q, env: {ROLE: web}, port: %d,
  route: {hosts: [shop.test], tls: "off", sticky: %t}}]}`, self, port, want == 1))
		n1.CLI("apply", "--watch", "0", "app.yaml")
		await.True(t, fmt.Sprint("a visitor reaches ", want, " replicas"), func() bool {
			reached := map[string]bool{}
			for range 6 {
				q, _ := http.NewRequest(http.MethodGet, "http://"+addr+"/slow", nil)
				q.Host = "shop.test"
				res, err := visitor.Do(q)
				if err != nil {
					return false
				}
				pid, err := io.ReadAll(res.Body)
				res.Body.Close()
				if err != nil || res.StatusCode != http.StatusOK {
					return false
				}
				reached[string(pid)], processes[string(pid)] = true, true
			}
			return len(reached) == want
		})
	}
	if len(processes) != 3 {
		t.Errorf("these processes have answered: %v", processes)
	}
}
