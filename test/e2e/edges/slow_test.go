//go:build integration

package edges

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// Clients that send or read too slowly are disconnected in time and do not delay others.
func TestSlowClients(t *testing.T) {
	t.Parallel()
	w := sharedCluster(t)
	unharmed := w.undisturbed(t)
	t.Cleanup(unharmed)
	dial := func(t *testing.T) net.Conn {
		c, err := net.Dial("tcp", w.Node("n1").Admin)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return c
	}
	dropped := func(t *testing.T, c net.Conn, bound time.Duration) string {
		t.Helper()
		began := time.Now()
		output := awaitClose(t, "a slow client", c)
		if took := time.Since(began); took > bound+10*time.Second {
			t.Errorf("open for %s, want at most %s", took, bound)
		}
		return string(output)
	}
	// Unlike t.Parallel, this makes all clients overlap regardless of -parallel.
	var clients sync.WaitGroup
	defer clients.Wait()
	run := func(name string, f func(*testing.T)) { clients.Go(func() { t.Run(name, f) }) }
	run("header", func(t *testing.T) {
		for range 300 {
			c := dial(t)
			fmt.Fprintf(c, "GET /v1/status HTTP/1.1\r\nHost: 127.0.0.1\r\nX-A: ")
			defer c.Close()
		}
		c := dial(t)
		fmt.Fprintf(c, "GET /v1/status HTTP/1.1\r\nHost: 127.0.0.1\r\n")
		dropped(t, c, 5*time.Second)
	})
	run("body", func(t *testing.T) {
		for range 100 {
			c := dial(t)
			fmt.Fprintf(c, "POST /v1/supervisors HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\nContent-Length: 1000\r\n\r\n{")
			defer c.Close()
		}
		c := dial(t)
		fmt.Fprintf(c, "POST /v1/supervisors HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\nContent-Length: 100\r\n\r\n{\"name\":")
		output := dropped(t, c, 10*time.Second)
		if !strings.Contains(output, "400 Bad Request") || !strings.Contains(output, "the body did not arrive within 10s") {
			t.Errorf("response = %q", output)
		}
	})
	// The server does not wait for the body of a request that it rejects immediately.
	for what, c := range map[string]struct{ host, path, length, words string }{
		"body with a foreign host":  {"evil.example", "supervisors", "100", "403 Forbidden"},
		"body that is too large":    {"127.0.0.1", "supervisors", "5000000", "413 Request Entity Too Large"},
		"body for an unknown route": {"127.0.0.1", "nothing", "100", "404 Not Found"},
		"trickled body":             {"127.0.0.1", "supervisors", "100", "400 Bad Request"},
	} {
		run(what, func(t *testing.T) {
			conn := dial(t)
			fmt.Fprintf(conn, "POST /v1/%s HTTP/1.1\r\nHost: %s\r\nContent-Type: application/json\r\nContent-Length: %s\r\n\r\n", c.path, c.host, c.length)
			if what == "trickled body" {
				stop := make(chan struct{})
				defer close(stop)
				go func() {
					for drip := time.NewTicker(500 * time.Millisecond); ; {
						select {
						case <-stop:
							drip.Stop()
							return
						case <-drip.C:
							conn.Write([]byte(" "))
						}
					}
				}()
			}
			if output := dropped(t, conn, 10*time.Second); !strings.Contains(output, c.words) {
				t.Errorf("response = %q", output)
			}
		})
	}
	run("stream", func(t *testing.T) {
		c := dial(t)
		if err := c.(*net.TCPConn).SetReadBuffer(4096); err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(c, "GET /v1/events HTTP/1.1\r\nHost: 127.0.0.1\r\nAccept: text/event-stream\r\n\r\n")
		slow, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil || slow.StatusCode != 200 {
			t.Fatal(slow, err)
		}
		if line, err := bufio.NewReader(slow.Body).ReadString('\n'); err != nil || !strings.HasPrefix(line, "id: 1") {
			t.Fatalf("%q, %v", line, err)
		}
		// This client stops reading. Others must still receive all events promptly.
		other, err := http.NewRequestWithContext(within(t), "GET", w.url("n1", "/v1/events"), nil)
		if err != nil {
			t.Fatal(err)
		}
		other.Header.Set("Accept", "text/event-stream")
		res, err := http.DefaultClient.Do(other)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		name := "heard-amid-slow-ones"
		if a := ask(t, "POST", w.url("n2", "/v1/supervisors"), `{"name": "`+name+`"}`); a.status != 201 {
			t.Fatal(a.body)
		}
		lines := bufio.NewScanner(res.Body)
		for lines.Scan() && !strings.Contains(lines.Text(), name) {
		}
		if err := lines.Err(); err != nil {
			t.Errorf("the other stream broke: %v", err)
		}
		ask(t, "DELETE", w.url("n2", "/v1/supervisors/"+name), "")
	})
	run("others", func(t *testing.T) {
		for range 50 {
			began := time.Now()
			if a := ask(t, "GET", w.url("n1", "/v1/nodes"), ""); a.status != 200 {
				t.Errorf("%d %s", a.status, a.body)
			}
			if took := time.Since(began); took > machine.Bound(3*time.Second, 20*time.Second) {
				t.Errorf("a request took %s", took)
			}
			time.Sleep(50 * time.Millisecond)
		}
	})
}

// A stream beyond the limit is rejected with an error that names the limit, and accepted once
// another closes.
func TestFollowerLimit(t *testing.T) {
	t.Parallel()
	w := sharedCluster(t)
	follow := func() (*http.Response, error) {
		req, err := http.NewRequestWithContext(t.Context(), "GET", w.url("n3", "/v1/events"), nil)
		if err != nil {
			return nil, err
		}
		req.Header.Set("Accept", "text/event-stream")
		return http.DefaultClient.Do(req)
	}
	var open []*http.Response
	defer func() {
		for _, r := range open {
			r.Body.Close()
		}
	}()
	var full *http.Response
	for full == nil && len(open) < 1000 {
		res, err := follow()
		if err != nil {
			t.Fatal(err)
		}
		if res.StatusCode != 200 {
			full = res
		} else {
			open = append(open, res)
		}
	}
	if full == nil || full.StatusCode != http.StatusTooManyRequests || full.Header.Get("Retry-After") == "" {
		t.Fatalf("after %d streams: %+v", len(open), full)
	}
	body, err := io.ReadAll(full.Body)
	full.Body.Close()
	if err != nil || !strings.Contains(string(body), fmt.Sprintf(`this node is already serving %d streams`, len(open))) {
		t.Errorf("%s, %v", body, err)
	}
	if a := ask(t, "GET", w.url("n3", "/v1/status"), ""); a.status != 200 {
		t.Errorf("other requests: %d %s", a.status, a.body)
	}
	open[0].Body.Close()
	open = open[1:]
	await.Nil(t, "a stream to be accepted", func() error {
		res, err := follow()
		if err != nil {
			return err
		}
		defer res.Body.Close()
		if res.StatusCode != 200 {
			return fmt.Errorf("status %d", res.StatusCode)
		}
		return nil
	})
}
