//go:build integration

package e2e

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
	"github.com/supnode/supnode/test/pebble"
)

// keepAliveClient sends POST requests over one connection until the server asks for another. It never
// repeats a request.
func keepAliveClient(ctx context.Context, addr string, config *tls.Config, answered func(string)) error {
	for ctx.Err() == nil {
		conn, err := tls.Dial("tcp", addr, config)
		if err != nil {
			return err
		}
		for answers, open := bufio.NewReader(conn), true; open && ctx.Err() == nil; {
			conn.SetDeadline(time.Now().Add(await.Timeout))
			io.WriteString(conn, "POST /slow HTTP/1.1\r\nHost: shop.test\r\nContent-Length: 2\r\n\r\n{}")
			res, err := http.ReadResponse(answers, nil)
			if err != nil {
				conn.Close()
				return err
			}
			body, err := io.ReadAll(res.Body)
			if err != nil || res.StatusCode != http.StatusOK {
				conn.Close()
				return fmt.Errorf("%s: %s (%v)", res.Status, body, err)
			}
			answered(string(body))
			open = !res.Close
		}
		conn.Close()
	}
	return nil
}

func TestRouteLosesNoRequestInPlannedChanges(t *testing.T) {
	t.Parallel()
	challenges := machine.Addr()
	ca := pebble.Start(t, challenges, time.Hour)
	var hosts []*host
	var addrs []string
	for i, plain := range []string{machine.Addr(), challenges, machine.Addr()} {
		var server *host
		if i > 0 {
			server = hosts[0]
		}
		h := newHost(t, fmt.Sprint("n", i+1), server)
		addrs = append(addrs, machine.Addr())
		h.configure("routes: {http: %q, https: %q, acme: {directory: %q, ca: %q}}", plain, addrs[i], ca.Directory, ca.CA)
		hosts = append(hosts, h.start())
	}
	n1 := hosts[0]
	self, err := os.Executable()
	n1.Must(err)
	port := machine.Base(3) + 1
	deploy := func(version int) string {
		n1.Write("app.yaml", fmt.Sprintf(`{name: shop, selector: spread, children: [{id: web, count: 3, command: %q, env: {ROLE: web, VERSION: v%d},
  port: %d, init_timeout: 2m, shutdown_timeout: 40s, ready: {tcp: "127.0.0.1:${PORT}"}, route: shop.test}]}`, self, version, port))
		return n1.CLI("apply", "app.yaml")
	}
	url := "https://shop.test:" + strings.Split(addrs[0], ":")[1]
	if applied, ps := deploy(1), n1.CLI("ps"); !strings.Contains(applied, url) || !strings.Contains(ps, url) {
		t.Errorf("%s is missing from\n%s%s", url, applied, ps)
	}
	config := &tls.Config{ServerName: "shop.test", RootCAs: ca.Roots}
	for _, addr := range addrs {
		await.Nil(t, "every node has the certificate", func() error {
			conn, err := tls.Dial("tcp", addr, config)
			if err != nil {
				return fmt.Errorf("%w\n%s", err, n1.CLI("status"))
			}
			return conn.Close()
		})
	}

	var mu sync.Mutex
	served, total := map[string]int{}, 0 // the requests that each replica has answered lately
	answered := func(pid string) {
		mu.Lock()
		defer mu.Unlock()
		served[pid]++
		total++
	}
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for i := range 6 {
		clients.Go(func() {
			if err := keepAliveClient(ctx, addrs[i%3], config, answered); err != nil {
				t.Errorf("a client of %s failed at %s: %v", hosts[i%3].name, time.Now(), err)
			}
		})
	}
	spread := func(after string) {
		t.Log(time.Now(), after)
		fresh := true
		await.Nil(t, "three replicas share the requests evenly after "+after, func() error {
			mu.Lock()
			defer mu.Unlock()
			if !fresh && total < 60 {
				return fmt.Errorf("they have answered only %v", served)
			}
			counts := slices.Collect(maps.Values(served))
			if !fresh && len(counts) == 3 && slices.Min(counts) >= total/4 {
				return nil
			}
			fresh, served, total = false, map[string]int{}, 0
			return fmt.Errorf("they have answered %v", counts)
		})
	}
	spread("the start")
	deploy(2)
	spread("a deployment")
	for _, args := range []string{"sup rollback shop 1", "nodes drain n2 --wait", "nodes restart --all"} {
		n1.CLI(strings.Fields(args)...)
		spread(args)
	}
	if n := ca.Orders(); n != 1 {
		t.Errorf("the cluster placed %d orders", n)
	}
}
