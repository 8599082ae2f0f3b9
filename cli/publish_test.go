//go:build integration

package cli_test

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/supnode/supnode/cli"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/machine"
)

// asWeb makes this test binary an HTTP server whose only page is a metric with the variable's value.
const asWeb = "TEST_AS_WEB"

func init() {
	if version := os.Getenv(asWeb); version != "" {
		panic(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, "web_info{replica=%q,version=%q,node=%q} 1\n", os.Getenv("SUPNODE_CHILD"), version, os.Getenv("SUPNODE_NODE"))
		})))
	}
}

// shop is a cluster whose nodes run commands.
type shop struct {
	*supnodetest.Cluster
	t       *testing.T
	program string
	base    int // the first of its free ports
}

func newShop(t *testing.T, servers, agents int) *shop {
	machine.SkipIfShort(t)
	t.Parallel()
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return &shop{t: t, program: program, base: machine.Base(10) + 1,
		Cluster: supnodetest.Start(t, servers, supnodetest.Agents(agents), supnodetest.Config(func(cfg *node.Config) {
			cfg.LeaseTTL = 10 * time.Second
			cfg.Exec = node.ExecConfig{Enabled: true, Allow: []string{program, "/usr/sbin/nginx", "/bin/sh"}}
			cfg.Capacity.Memory = 1 << 30
			cfg.Publish.Allow = []string{"127.0.0.2"}
		}))}
}

func (s *shop) run(stdin string, args ...string) (output string, ok bool) {
	var out, errs bytes.Buffer
	status := new(cli.Program).Run(s.t.Context(), append(args, "--addr", s.AdminURL("n1")), cli.IO{In: strings.NewReader(stdin), Out: &out, Err: &errs})
	return out.String() + errs.String(), status == 0
}

// web returns a manifest with three replicas.
func (s *shop) web(version, fields string) string {
	return fmt.Sprintf(`{name: shop, selector: spread, children: [{id: web, count: 3, port: %d, command: %q, env: {%s: %s},
  ready: {tcp: "127.0.0.1:${PORT}"}, %s}]}`, s.base, s.program, asWeb, version, fields)
}

func (s *shop) apply(manifest string) {
	s.t.Helper()
	if out, ok := s.run(manifest, "apply", "-"); !ok {
		s.t.Fatal(out)
	}
}

// getOnce requests a page over a new connection, without retrying.
func getOnce(address string) (string, error) {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: supnodetest.Patience}
	res, err := client.Get(address)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	return string(body), err
}

func (s *shop) url(offset int) string { return fmt.Sprintf("http://127.0.0.1:%d", s.base+offset) }

func (s *shop) awaitPage(address string, texts ...string) {
	s.t.Helper()
	for _, text := range texts {
		s.Wait(address+" shows "+text, func() bool {
			page, _ := getOnce(address)
			return strings.Contains(page, text)
		})
	}
}

// load sends requests until stop is called, and fails the test if one is lost.
func (s *shop) load(address string) (stop func()) {
	done := make(chan struct{})
	var client sync.WaitGroup
	client.Go(func() {
		for {
			if _, err := getOnce(address); err != nil {
				s.t.Errorf("a request was lost: %v", err)
				return
			}
			select {
			case <-done:
				return
			case <-time.After(5 * time.Millisecond):
			}
		}
	})
	return sync.OnceFunc(func() { close(done); client.Wait() })
}

func TestPublishedPortServesThroughChanges(t *testing.T) {
	machine.SkipUnlessLong(t)
	s := newShop(t, 3, 1)
	agent := s.Names()[3]
	publish := fmt.Sprintf("on_disconnect: keep, publish: [{listen: %d, nodes: [%s]}, %d]", s.base+5, agent, s.base+6)
	s.apply(s.web("v1", publish))
	s.awaitPage(s.url(5), "web.1", "web.2", "web.3")
	s.awaitPage(s.url(6), "web.1", "web.2", "web.3")
	if out, _ := s.run("", "ps"); !strings.Contains(out, fmt.Sprint("published at 127.0.0.1:", s.base+5)) {
		t.Errorf("ps:\n%s", out)
	}
	s.Wait("status shows the ready replicas", func() bool { // n1 may be a follower
		out, _ := s.run("", "status")
		return strings.Contains(out, fmt.Sprintf("127.0.0.1:%d to shop/web, 3 ready", s.base+5))
	})

	stop := s.load(s.url(5))
	defer stop()
	s.apply(s.web("v2", publish))
	if out, ok := s.run("", "nodes", "drain", "n2", "--wait"); !ok {
		t.Fatal(out)
	}
	publish = fmt.Sprintf("on_disconnect: keep, publish: {listen: %d, nodes: [%s]}", s.base+5, agent)
	if out, _ := s.run(s.web("v2", publish), "apply", "-", "--dry-run"); !strings.Contains(out, "publish") || strings.Contains(out, " restart ") {
		t.Errorf("dry run:\n%s", out)
	}
	s.apply(s.web("v2", publish))
	s.Wait("the removed port closes", func() bool {
		_, err := getOnce(s.url(6))
		return err != nil
	})
	stop()

	// Without quorum, and with a silent node that has a replica.
	s.CutOff("n2")
	s.CutOff("n3")
	stop = s.load(s.url(5))
	defer stop()
	s.Wait("the agent loses its lease", func() bool {
		for _, check := range s.Node(agent).Ready().Checks {
			if check.Name == "lease" && !check.OK {
				return true
			}
		}
		return false
	})
	s.awaitPage(s.url(5), `version="v2"`)
}

// Without a leader the table cannot change, so only the replicas' own nodes know of failed rechecks.
func TestUnreadyReplicaIsRefusedByItsNode(t *testing.T) {
	s, dir := newShop(t, 1, 2), t.TempDir()
	entry, other := string(s.Names()[1]), string(s.Names()[2])
	s.apply(fmt.Sprintf(`{name: shop, selector: spread, children: [{id: web, count: 3, port: %d, command: %q, env: {%s: v1}, on_disconnect: keep,
  ready: {command: [/bin/sh, -c, "test ! -e %s/$SUPNODE_NODE"], timeout: 1m, recheck: 100ms, failures: 1},
  publish: {listen: %d, nodes: [%s]}}]}`, s.base, s.program, asWeb, dir, s.base+5, entry))
	s.awaitPage(s.url(5), `node="n1"`, `node="`+entry, `node="`+other)
	s.Kill("n1")
	for _, c := range []struct{ unready, serving string }{{other, entry}, {entry, other}} {
		os.Remove(filepath.Join(dir, c.serving))
		writeConfig(t, dir, c.unready, "")
		inRow := 0
		s.Wait("only "+c.serving+" serves", func() bool {
			if page, _ := getOnce(s.url(5)); !strings.Contains(page, `node="`+c.serving) {
				inRow = -1
			}
			inRow++
			return inRow == 6
		})
	}
	writeConfig(t, dir, other, "")
	s.awaitPage(s.url(5), `node="`+entry) // as a last resort
}

func TestNewSupervisorThatDoesNotFitIsRefused(t *testing.T) {
	s := newShop(t, 1, 0)
	for _, args := range [][]string{{"apply", "-", "--dry-run"}, {"apply", "-"}} {
		if out, ok := s.run(s.web("v1", "reserve: {memory: 400MiB}"), args...); ok || !strings.Contains(out, "reserve.memory is 400MiB, and 224MiB of 1GiB") {
			t.Errorf("%v: %s", args, out)
		}
	}
	s.apply(s.web("v1", "reserve: {memory: 300MiB}"))
}

func TestUnusablePortsAreRefusedOrReported(t *testing.T) {
	s := newShop(t, 1, 1)
	s.apply(s.web("v1", fmt.Sprintf(`publish: "127.0.0.2:%d"`, s.base+5)))
	held, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", s.base+6))
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	other := func(port int, publish any) string {
		return fmt.Sprintf(`{name: other, children: [{id: db, command: %q, env: {%s: db}, port: %d, publish: %v}]}`, s.program, asWeb, s.base+port, publish)
	}
	for manifest, want := range map[string]string{
		other(4, s.base+5): "because shop/web publishes it",
		other(4, s.base+1): "it is the port of shop/web.2",
		other(5, s.base+7): "cannot use port",
		other(4, s.base+6): "address already in use",
		other(4, fmt.Sprintf(`"127.0.0.3:%d"`, s.base+7)):            "publish.allow",
		other(4, fmt.Sprintf("{listen: %d, nodes: [n9]}", s.base+7)): `node "n9", which is not in the cluster`,
		other(4, "{port: 1}"): "publish.listen: this field is required",
	} {
		for _, args := range [][]string{{"apply", "-", "--dry-run"}, {"apply", "-"}} {
			if out, ok := s.run(manifest, args...); ok || !strings.Contains(out, want) {
				t.Errorf("%v of %s: want a refusal with %q, got\n%s", args, manifest, want, out)
			}
		}
	}

	s.apply(other(4, s.base+7))
	s.awaitPage(s.url(7), "db")
	if out, ok := s.run("", "sup", "stop", "other"); !ok {
		t.Fatal(out)
	}
	s.Wait("the port is free", func() bool {
		held, err = net.Listen("tcp", fmt.Sprint("127.0.0.1:", s.base+7))
		return err == nil
	})
	defer held.Close()
	if out, ok := s.run("", "sup", "resume", "other"); ok || !strings.Contains(out, "address already in use") {
		t.Fatalf("want the resume to be refused, got\n%s", out)
	}

	// The manifest of a config file is not checked with the nodes, so they retry.
	stopped, err := backend.Of(s.Node("n1")).Read(t.Context(), backend.Query{Kind: backend.QueryManifest, Supervisor: "other", Revision: new(uint64(1))})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := backend.Of(s.Node("n1")).Do(t.Context(), fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: *stopped.Manifest, Once: true}}, ""); err != nil {
		t.Fatal(err)
	}
	warns := func() bool {
		out, _ := s.run("", "status")
		return strings.Contains(out, "cannot listen on")
	}
	s.Wait("status reports the port", warns)
	held.Close()
	s.awaitPage(s.url(7), "db")
	s.Wait("one listener satisfies both nodes of the host", func() bool { return !warns() })
}

func TestPublishSendsProxyProtocolToNginx(t *testing.T) {
	if _, err := os.Stat("/usr/sbin/nginx"); err != nil {
		t.Skip("needs nginx")
	}
	s := newShop(t, 1, 1)
	dir := t.TempDir()
	writeConfig(t, dir, "nginx.conf", fmt.Sprintf(`daemon off; master_process off; pid pid; events {} http {
access_log off; client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
server { listen 127.0.0.1:%d proxy_protocol; return 200 "$proxy_protocol_addr:$proxy_protocol_port $proxy_protocol_server_port"; } }`, s.base))
	s.apply(fmt.Sprintf(`{name: shop, children: [{id: nginx, selector: {node: n1}, command: /usr/sbin/nginx, args: [-e, stderr, -p, %q, -c, nginx.conf],
  port: %d, ready: {tcp: "127.0.0.1:${PORT}"},
  publish: [{listen: %d, nodes: [n1], proxy_protocol: true}, {listen: %d, nodes: [%s], proxy_protocol: true}]}]}`, dir, s.base, s.base+1, s.base+2, s.Names()[1]))
	for _, offset := range []int{1, 2} { // a local and a remote command
		s.awaitPage(s.url(offset), "127.0.0.1")
		conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 9)}}).Dial("tcp", fmt.Sprint("127.0.0.1:", s.base+offset))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		fmt.Fprint(conn, "GET / HTTP/1.0\r\n\r\n")
		if page, err := io.ReadAll(conn); !strings.HasSuffix(string(page), fmt.Sprintf("%s %d", conn.LocalAddr(), s.base+offset)) {
			t.Errorf("nginx did not see the client %s: %s, %v", conn.LocalAddr(), page, err)
		}
	}
}

func writeConfig(t *testing.T, dir, name, text string) {
	if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestEndpointsListRunningReplicas(t *testing.T) {
	s := newShop(t, 1, 0)
	s.apply(s.web("v1", "labels: {team: a}"))
	s.apply(s.web("v1", "labels: {team: b}"))
	endpoints := s.AdminURL("n1") + "/v1/endpoints"
	for query, want := range map[string]string{
		"?supervisor=shop&child=web.2":    fmt.Sprintf(`"port":%d,"ready":true,"labels":{"team":"b"}}]}`, s.base+1),
		"?child=web&format=prometheus":    fmt.Sprintf(`:%d"],"labels":{"__meta_supnode_child":"web.3"`, s.base+2),
		"?supervisor=x&format=prometheus": "[]",
	} {
		if page, err := getOnce(endpoints + query); !strings.Contains(page, want) {
			t.Errorf("%s: got %s, %v; want %s", query, page, err, want)
		}
	}
	child, err := backend.Of(s.Node("n1")).Read(t.Context(), backend.Query{Kind: backend.QueryChild, Supervisor: "shop", Child: "web.1"})
	if err != nil || child.Child.RestartCount != 0 || child.Child.Status != supervisor.StatusRunning {
		t.Errorf("a change of labels restarted the child: %+v, %v", child.Child, err)
	}
}

func TestPrometheusScrapesReplicasThroughDeploy(t *testing.T) {
	machine.SkipUnlessLong(t)
	if _, err := exec.LookPath("prometheus"); err != nil {
		t.Skip("needs prometheus")
	}
	s := newShop(t, 1, 0)
	s.apply(s.web("v1", "labels: {team: a}"))
	dir := t.TempDir()
	// The addresses of a test cluster's nodes are not real.
	writeConfig(t, dir, "prometheus.yml", fmt.Sprintf(`scrape_configs:
  - job_name: shop
    scrape_interval: 1s
    http_sd_configs: [{url: "%s/v1/endpoints?format=prometheus", refresh_interval: 1s}]
    relabel_configs:
      - {source_labels: [__address__], regex: ".*:(.*)", replacement: "127.0.0.1:$1", target_label: __address__}
      - {source_labels: [__meta_supnode_child], target_label: child}
`, s.AdminURL("n1")))
	prometheus := exec.CommandContext(t.Context(), "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data",
		fmt.Sprint("--web.listen-address=127.0.0.1:", s.base+9))
	prometheus.Dir = dir
	if err := prometheus.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { prometheus.Wait() })
	scrapes := func(selector string) {
		s.awaitPage(s.url(9)+"/api/v1/query?query="+url.QueryEscape(`count(web_info{child=~"web.*",`+selector+`})`), `,"3"]`)
	}
	scrapes(`version="v1",team="a"`)
	s.base += 3 // the new replicas have other ports
	s.apply(s.web("v2", "labels: {team: b}"))
	s.base -= 3
	scrapes(`version="v2",team="b"`)
}
