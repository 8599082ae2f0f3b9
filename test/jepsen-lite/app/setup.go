package app

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/app/judge"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/pebble"
)

const (
	site = "shop.example.com"
	// outside is the sandbox's own address. It serves everything that the hosts would find on the internet.
	outside = "10.0.0.254"
)

// A manifest describes the app, as a manifest or as a Compose file.
type manifest struct{ file, text, databaseImage, webImage string }

var images = regexp.MustCompile(`(?s)image: (postgres:\S+).*image: (registry\.example\.com/\S+:\S+)`)

// findManifest returns the first code block of a page that has the images of the database and the web app.
func findManifest(file, page string) (manifest, error) {
	for block := range strings.SplitSeq(page, "```") {
		if m := images.FindStringSubmatch(block); m != nil {
			return manifest{file, strings.TrimPrefix(block, "yaml\n"), m[1], m[2]}, nil
		}
	}
	return manifest{}, fmt.Errorf("the README has no manifest that matches %s", images)
}

func (w *world) setUp() error {
	for i := 1; i <= 3; i++ {
		w.hosts = append(w.hosts, &host{name: fmt.Sprint("n", i), addr: fmt.Sprint("10.0.0.", i)})
	}
	w.watchMachine()
	for _, step := range []func() error{w.startInternet, w.pushImages, w.startCluster, w.connectAPI} {
		if err := step(); err != nil {
			return err
		}
	}
	w.watchCluster()
	if err := w.event(judge.Planned, "first-deploy", w.deployFirst); err != nil {
		return err
	}
	w.startVisitors()
	return w.awaitRecovery()
}

// startInternet starts the name server, the registry, the certificate authority and the receivers of calls.
func (w *world) startInternet() error {
	listener, err := net.Listen("tcp", outside+":80")
	if err != nil {
		return err
	}
	server := &http.Server{Handler: w.internetHandler()}
	context.AfterFunc(w.ctx, func() { server.Close() })
	w.observers.Go(func() { w.abort(server.Serve(listener)) })
	authority, cmd, err := pebble.Prepare(home, ":14000", "127.0.0.1:15000", outside+":53", ":80", 90*24*time.Hour)
	if err != nil {
		return err
	}
	w.roots = authority.Roots
	err = errors.Join(
		startLogged("authority", cmd),
		startLogged("dns", pebble.Resolver(outside+":53", "127.0.0.1:8055", outside)),
		startLogged("registry", exec.Command("docker-registry", "serve", "registry.yaml")))
	if err != nil {
		return err
	}
	return errors.Join(w.retry(authority.LoadRoots), w.insist(`curl -fsS 127.0.0.1:5000/v2/
for i in 1 2 3; do curl -fsS 127.0.0.1:8055/add-a -d '{"host": "n'$i'.example.com", "addresses": ["10.0.0.'$i'"]}'; done`))
}

func (w *world) internetHandler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/pay", func(http.ResponseWriter, *http.Request) {})
	mux.Handle("/work", &w.computing)
	mux.HandleFunc("/heartbeat", func(http.ResponseWriter, *http.Request) {
		w.record(func(h *judge.History, now judge.Time) { h.Heartbeats = append(h.Heartbeats, now) })
	})
	mux.HandleFunc("/webhook", func(_ http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), `"firing"`) {
			w.record(func(h *judge.History, now judge.Time) { h.Alerts = append(h.Alerts, now) })
		}
	})
	// Pebble tries only one address of a name, so its challenges are passed to any host.
	mux.Handle(site+"/", &httputil.ReverseProxy{
		Rewrite:      func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", w.anyHost().addr },
		ErrorHandler: func(rw http.ResponseWriter, _ *http.Request, _ error) { rw.WriteHeader(http.StatusBadGateway) },
		Transport:    &http.Transport{DisableKeepAlives: true},
	})
	return mux
}

func (w *world) pushImages() error {
	w.print("building the images")
	readme, err := os.ReadFile("README.md")
	if err != nil {
		return err
	}
	name, page := "shop.yaml", string(readme)
	if w.Compose {
		name, page = "compose.yaml", file("compose.yaml")
	}
	if w.manifest, err = findManifest(name, page); err != nil {
		return err
	}
	w.image = w.manifest.webImage
	_, err = shell(w.ctx, file("images.sh"), w.manifest.databaseImage, w.image)
	return err
}

func (w *world) startCluster() error {
	w.print("starting the hosts")
	if err := w.operate("supnode init --containers n1=n1.example.com,10.0.0.1 n2=n2.example.com,10.0.0.2 n3=n3.example.com,10.0.0.3"); err != nil {
		return err
	}
	settings := `routes: {acme: {directory: "https://example.com:14000/dir", ca: /mnt/ca.pem}}`
	if w.TTL != 0 {
		settings += fmt.Sprintf("\ncluster: {lease_ttl: %v}", w.TTL)
	}
	for _, h := range w.hosts {
		if err := cluster.Configure("cluster/"+h.name+"/supnode.yaml", settings); err != nil {
			return err
		}
		if err := h.install(w.ctx); err != nil {
			return err
		}
	}
	return w.insist(`[ "$(supnode nodes list | grep -cw up)" = 3 ]`)
}

func (w *world) connectAPI() error {
	ca, err := os.ReadFile("cluster/ca.pem")
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	w.api = &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	token, err := os.ReadFile("cluster/admin.token")
	w.token = strings.TrimSpace(string(token))
	return err
}

func (w *world) deployFirst() error {
	if err := w.operate("%s", w.newPassword()); err != nil {
		return err
	}
	if err := w.apply(w.image); err != nil {
		return err
	}
	// The tags of official images move every few weeks.
	const moveTag = `printf 'FROM %s\nENV REBUILT=1' $1 | podman build -q --pull=never -t $1 -; podman push -q --tls-verify=false $1`
	if _, err := shell(w.ctx, moveTag, "mirror.example.com:5000/library/"+w.manifest.databaseImage); err != nil {
		return err
	}
	return w.operate(`echo RESTIC_PASSWORD=choose-a-long-password | supnode backups setup /mnt/backups --env-file -
supnode notify set http://%s/webhook --heartbeat http://%[1]s/heartbeat`, outside)
}
