package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/rpc"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/proc"
	"github.com/supnode/supnode/test/machine"
)

const (
	routeClients, floodClients = 64, 1000
	routeRounds, routeTime     = 5, 2 * time.Second
)

// nginxConfig takes a path prefix, the number of workers and the server blocks.
const nginxConfig = `daemon off; pid %[1]s.pid; worker_processes %[2]s; events { worker_connections 8192; }
http {
  access_log off; keepalive_requests 1000000;
  client_body_temp_path %[1]s.tmp; proxy_temp_path %[1]s.tmp; fastcgi_temp_path %[1]s.tmp;
  uwsgi_temp_path %[1]s.tmp; scgi_temp_path %[1]s.tmp;
  %[3]s
}`

// nginxApp takes an address, the usual response, and the directory of the file page.html.
const nginxApp = `server { listen %s; location / { return 200 %s; } location = /page.html { root %s; default_type text/html; } }`

// The peers' configurations take the application's address, their own two ports, a certificate and a key.
// Like a route, they reuse connections and set X-Forwarded-*. Caddy also writes an access log. That goes to its
// default logger, because version 2.6 does not choose that of a site for a Host without a port.
const (
	nginxProxy = `upstream app { server %s; keepalive 256; keepalive_requests 1000000; }
  server {
    listen 127.0.0.1:%s; listen 127.0.0.1:%s ssl; ssl_certificate %s; ssl_certificate_key %s;
    ssl_protocols TLSv1.3; ssl_conf_command Ciphersuites TLS_AES_128_GCM_SHA256;
    location / {
      proxy_pass http://app; proxy_http_version 1.1; proxy_set_header Connection "";
      proxy_set_header Host $http_host; proxy_set_header X-Forwarded-For $remote_addr;
      proxy_set_header X-Forwarded-Host $http_host; proxy_set_header X-Forwarded-Proto $scheme;
    }
  }`
	caddyProxy = `{
  admin off
  auto_https off
  ocsp_stapling off
  default_bind 127.0.0.1
  log {
    output file ACCESS_LOG
  }
  servers {
    protocols h1 h2
  }
}
(app) {
  log
  MIDDLEWARE
  reverse_proxy %s {
    transport http {
      keepalive_idle_conns_per_host 256
    }
  }
}
http://localhost:%s {
  import app
}
https://localhost:%s {
  import app
  tls %s %s
}`
)

// webAddrs are the addresses of an HTTP proxy, by scheme.
type webAddrs map[string]string

func newWebAddrs() webAddrs { return webAddrs{"http": machine.Addr(), "https": machine.Addr()} }

func portOf(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return port
}

// contender is an HTTP proxy in front of the application.
type contender struct {
	name  string
	addrs webAddrs
	pids  func() ([]int, error)

	rates, p99s, cpus []float64
}

// configureRoutes gives each node its own addresses for routes.
func (b *bench) configureRoutes() error {
	for _, name := range b.Names() {
		addrs := newWebAddrs()
		b.web = append(b.web, addrs)
		if err := b.Node(name).Configure(fmt.Sprintf("routes: {http: %q, https: %q}", addrs["http"], addrs["https"])); err != nil {
			return err
		}
	}
	return nil
}

// routes compares a route with nginx and Caddy in front of the same application, and then floods it.
func (b *bench) routes(ctx context.Context) error {
	for _, program := range []string{"nginx", "caddy"} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("install the %s package: %w", program, err)
		}
	}
	ctx, stopPeers := context.WithCancel(ctx)
	defer stopPeers()
	app := machine.Addr()
	cert, err := b.storeCertificate(ctx)
	if err != nil {
		return err
	}
	peers, err := b.startWebPeers(ctx, app, cert, "")
	if err != nil {
		return err
	}
	fmt.Printf("%-32s %10s %7s %8s %8s %8s\n", "", "requests/s", "p99, ms", "CPU, µs", "of nginx", "of Caddy")
	for _, scheme := range []string{"http", "https"} {
		if err := b.applyRoute(ctx, app, scheme); err != nil {
			return err
		}
		// The application runs on n1.
		all := append(slices.Clone(peers),
			contender{name: "route", addrs: b.web[0], pids: b.Node("n1").Proxies},
			contender{name: "route, from another node", addrs: b.web[1], pids: func() ([]int, error) {
				first, err1 := b.Node("n1").Proxies()
				second, err2 := b.Node("n2").Proxies()
				return append(first, second...), errors.Join(err1, err2)
			}})
		if err := compareWeb(ctx, scheme, all); err != nil {
			return err
		}
	}
	return b.floodRoute(ctx)
}

// storeCertificate creates the certificate that all proxies use, and stores it as the secret "web".
func (b *bench) storeCertificate(ctx context.Context) (files rpc.TLSFiles, err error) {
	dir, err := os.MkdirTemp(b.Dir, "web") // each stage has its own
	if err != nil {
		return files, err
	}
	ca, err := rpc.NewCA(dir, 0)
	if err != nil {
		return files, err
	}
	if files, err = ca.IssueNode(dir, "localhost", nil, 0); err != nil {
		return files, err
	}
	cert, errCert := os.ReadFile(files.Cert)
	key, errKey := os.ReadFile(files.Key)
	return files, errors.Join(errCert, errKey, b.cli(ctx, string(cert)+string(key), "secrets", "put", "web"))
}

func (b *bench) applyRoute(ctx context.Context, app, scheme string) error {
	tls := map[string]string{"http": "off", "https": "web"}[scheme]
	child, err := b.routedChild("main", app, fmt.Sprintf("{hosts: [localhost], tls: %q}", tls))
	if err != nil {
		return err
	}
	return b.apply(ctx, "{name: web, children: ["+child+"]}")
}

// routedChild returns the spec of an nginx that answers from memory, so that the application takes little of the CPU.
func (b *bench) routedChild(id, app, route string) (string, error) {
	file, server := filepath.Join(b.Dir, id+".conf"), fmt.Sprintf(nginxApp, app, body, b.Dir)
	nginx, err := exec.LookPath("nginx")
	if err := errors.Join(err, os.WriteFile(file, fmt.Appendf(nil, nginxConfig, file, "1", server), 0o600)); err != nil {
		return "", err
	}
	return fmt.Sprintf(`{id: %s, selector: {node: n1}, command: %q, args: [-e, stderr, -c, %q], ready: {tcp: %q}, port: %s, route: %s}`,
		id, nginx, file, app, portOf(app), route), nil
}

// startWebPeers runs nginx and Caddy until ctx is done. middleware is a directive for Caddy.
func (b *bench) startWebPeers(ctx context.Context, app string, cert rpc.TLSFiles, middleware string) (peers []contender, err error) {
	nginx, caddy := filepath.Join(b.Dir, "nginx.conf"), filepath.Join(b.Dir, "Caddyfile")
	caddyConfig := strings.NewReplacer("ACCESS_LOG", caddy+".log", "MIDDLEWARE", middleware).Replace(caddyProxy)
	for _, peer := range []struct {
		name, file, config string
		args               []string
	}{
		{"nginx", nginx, fmt.Sprintf(nginxConfig, nginx, "auto", nginxProxy), []string{"nginx", "-e", "stderr", "-c", nginx}},
		{"Caddy", caddy, caddyConfig, []string{"caddy", "run", "--config", caddy}},
	} {
		addrs := newWebAddrs()
		config := fmt.Appendf(nil, peer.config, app, portOf(addrs["http"]), portOf(addrs["https"]), cert.Cert, cert.Key)
		if err := os.WriteFile(peer.file, config, 0o600); err != nil {
			return nil, err
		}
		pid, err := b.startProgram(ctx, peer.args...)
		if err != nil {
			return nil, err
		}
		peers = append(peers, contender{name: peer.name, addrs: addrs, pids: func() ([]int, error) { return withChildren(pid) }})
	}
	return peers, nil
}

func withChildren(pid int) ([]int, error) {
	children, err := proc.Children(pid)
	pids := []int{pid}
	for _, child := range children {
		pids = append(pids, child.PID)
	}
	return pids, err
}

// compareWeb alternates between the proxies, of which the first two are nginx and Caddy.
func compareWeb(ctx context.Context, scheme string, all []contender) error {
	for _, c := range all {
		ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
		err := cluster.Until(ctx, c.name, func(context.Context) error { return visit(scheme, c.addrs[scheme]) })
		cancel()
		if err != nil {
			return err
		}
	}
	for range routeRounds {
		for i := range all {
			if err := cmp.Or(ctx.Err(), all[i].sample(scheme)); err != nil {
				return fmt.Errorf("%s: %w", all[i].name, err)
			}
		}
	}
	for _, c := range all {
		rate := median(c.rates)
		fmt.Printf("%-32s %10.0f %7.1f %7.0f %9.2f %8.2f\n", scheme+": "+c.name, rate, median(c.p99s), median(c.cpus),
			rate/median(all[0].rates), rate/median(all[1].rates))
	}
	return nil
}

// visit sends one request on a new connection.
func visit(scheme, addr string) error {
	return withClients(scheme, addr, 1, func([]*webClient) error { return nil })
}

func (c *contender) sample(scheme string) error {
	pids, err := c.pids()
	if err != nil {
		return err
	}
	return withClients(scheme, c.addrs[scheme], routeClients, func(clients []*webClient) error {
		before, errBefore := cpuTime(pids)
		began := time.Now()
		times, err := repeat(len(clients), routeTime, func(i int) error { return clients[i].get() })
		c.rates = append(c.rates, float64(len(times))/time.Since(began).Seconds())
		after, errAfter := cpuTime(pids)
		c.p99s = append(c.p99s, times[len(times)*99/100].Seconds()*1000)
		c.cpus = append(c.cpus, float64((after-before).Microseconds())/float64(len(times)))
		return errors.Join(errBefore, err, errAfter)
	})
}

// floodRoute saturates all nodes with HTTPS requests. Every tenth client makes a handshake for each.
func (b *bench) floodRoute(ctx context.Context) error {
	var times []time.Duration
	err := b.keepLeases(ctx, func() (err error) {
		clients := make([]*webClient, floodClients)
		times, err = repeat(floodClients, saturationTime, func(i int) (err error) {
			switch addr := b.web[i%len(b.web)]["https"]; {
			case i%10 == 0:
				return visit("https", addr)
			case clients[i] == nil:
				clients[i], err = dialWeb("https", addr)
				return err
			}
			return clients[i].get()
		})
		for _, c := range clients {
			if c != nil {
				c.Close()
			}
		}
		return err
	})
	if err == nil {
		fmt.Printf("%d clients sent %d HTTPS requests to %d nodes in %s; none failed and no lease was lost\n",
			floodClients, len(times), len(b.web), saturationTime)
	}
	return err
}
