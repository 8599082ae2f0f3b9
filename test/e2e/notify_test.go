//go:build integration

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/supnode/supnode/test/harness"
)

// receiver is a webhook and a heartbeat service, which writes each request to a file in a test's directory.
func receiver(t *testing.T, c *harness.Cluster) string {
	var mu sync.Mutex
	var log strings.Builder
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/gone") {
			w.WriteHeader(http.StatusNotFound)
		}
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		fmt.Fprintf(&log, "%s %s %s\n", r.Method, r.URL.Path, body)
		if err := os.Rename(c.Write("received.new", log.String()), c.Path("received")); err != nil { // a script may be reading it
			t.Error(err)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestNotifyTargets(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Config{Nodes: 2, Servers: 1, Secrets: true})
	url := receiver(t, c)
	c.Via("n2").Run(fmt.Sprintf("supnode notify set %s/t0ken --heartbeat %[1]s/b3at", url), "webhook    "+url, "heartbeat  "+url)
	c.Run("cat received", "POST /t0ken", "This is a test", "GET /b3at")
	c.Refuses("supnode notify set "+url+"/gone", "404")
	c.Refuses("supnode notify set chat.test", "https://")
	c.Refuses(`supnode notify set ""`, "empty")
	c.Run("supnode notify show", "heartbeat  "+url)
	if seen := c.Run("supnode notify show -o json; supnode secrets list; supnode events") + c.Node("n1").Tail(1000); strings.Contains(seen, "t0ken") {
		t.Errorf("the webhook's URL is visible:\n%s", seen)
	}
	c.Run("supnode notify rm; supnode notify rm", "webhook    none")
}

// The test takes the real minute. Package notify tests the other timings on virtual time.
func TestOutageIsPostedByTheNextLeader(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Config{Secrets: true})
	lost := c.AwaitLeader()
	c.Write("shop.yaml", fmt.Sprintf("{name: shop, children: [{id: db, command: /bin/sleep, args: ['1000'], selector: {node: %s}}]}", lost))
	c.Run("supnode apply shop.yaml; supnode notify set " + receiver(t, c))
	c.Kill(lost)
	time.Sleep(time.Minute)
	c.Await("cat received", `"status":"firing","kind":"service_down"`, "critical: shop/db is down", "warning: "+lost+": it is down")

	// The record for the next leader is written although a server is down, and deleted with the targets.
	c.Await("supnode secrets list", "notify:posted")
	c.Run("supnode notify rm")
	c.Await("supnode secrets list | grep -q notify: || echo none", "none")
}
