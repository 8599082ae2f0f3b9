//go:build integration

package deploys

import (
	"fmt"
	"strings"

	"github.com/supnode/supnode/test/harness"
)

// A kind is a kind of app. Each has a web server with a route.
type kind struct {
	name     string
	flags    string // of the program in ./app
	replicas int    // 0 for a single copy
	check    string // the timing of its Compose health check; if it is set, the manifest has a probe
	volume   bool
	workers  int  // children with the web server's image
	shared   bool // the workers have the volume too, and the first update changes the image's repository
	cache    bool // it has a cache, which fails in place of the web server
	hangs    bool // a replica hangs instead of crashing
	sockets  bool
}

const usualCheck = "interval: 5s, timeout: 5s, retries: 5"

var kinds = []kind{
	{name: "starts-slowly", flags: "-warm-up=36s"},
	{name: "wrong-port", flags: "-defect=port"},
	{name: "uploads", flags: "-defect=503", check: usualCheck, volume: true, workers: 1},
	{name: "overloaded", flags: "-queue=6s", replicas: 3, check: "interval: 30s"},    // Compose's stop timeout allows 7.5 s
	{name: "overloaded-8s", flags: "-queue=8s", replicas: 3, check: "interval: 30s"}, // in Compose, the proxy repeats a request that is cut
	{name: "hangs", flags: "-defect=hang", replicas: 2, check: usualCheck, hangs: true},
	{name: "migrates", flags: "-migrate=40s"},
	{name: "migrates-with-503", flags: "-migrate=55s -listen-early", check: usualCheck},
	{name: "shared-volume", volume: true, workers: 2, shared: true},
	{name: "optional-cache", flags: "-cache=cache:80", cache: true},
	{name: "websockets", sockets: true},
}

const (
	repository = harness.Registry + "/shop/app"
	// formerImage is v1 in another repository. To the guard of volumes, each uploaded build looks like that.
	formerImage = harness.Registry + "/shop/former:v1"
)

// A service is a child of an app, in either form.
type service struct {
	id, role, image string
	volume          bool
}

func (r *row) services(webImage, workerImage string) []service {
	var all []service
	if r.cache {
		all = append(all, service{"cache", "cache", repository + ":v1", false})
	}
	all = append(all, service{"web", "web", webImage, r.volume})
	for i := range r.workers {
		all = append(all, service{fmt.Sprint("worker", i+1), "worker", workerImage, r.shared})
	}
	return all
}

func (r *row) command(s service) string {
	words := []string{"/app", s.role, "-state=/state/" + r.app}
	if s.role == "web" {
		words = append(words, strings.Fields(r.flags)...)
	}
	return `["` + strings.Join(words, `", "`) + `"]`
}

func when(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}

// manifest sets only what the README's manifest does.
func (r *row) manifest(services []service) string {
	text := fmt.Sprintf("name: %s\nrestart_intensity: {exceeded: wait}\nchildren:\n", r.app)
	for _, s := range services {
		text += fmt.Sprintf("  - id: %s\n    image: %s\n    network: private\n    args: %s\n", s.id, s.image, r.command(s))
		text += when(s.volume, "    volumes: ['uploads:/uploads']\n")
		if s.role == "web" {
			text += fmt.Sprintf("    container_port: 80\n    route: {hosts: [%s.test], tls: 'off'}\n", r.app)
			text += when(r.replicas > 0, fmt.Sprintf("    count: %d\n", r.replicas))
			text += when(r.check != "", "    ready: {http: /health}\n")
		}
	}
	return text
}

func (r *row) composeFile(services []service) string {
	text := when(r.volume, "volumes: {uploads: }\n") + "services:\n"
	for _, s := range services {
		text += fmt.Sprintf("  %s:\n    image: %s\n    restart: always\n    command: %s\n", s.id, s.image, r.command(s))
		text += when(s.volume, "    volumes: ['uploads:/uploads']\n")
		if s.role == "web" {
			text += fmt.Sprintf("    x-supnode: {route: {hosts: [%s.test], port: 80, tls: 'off'}}\n", r.app)
			text += when(r.replicas > 0, fmt.Sprintf("    deploy: {replicas: %d}\n", r.replicas))
			text += when(r.check != "", "    healthcheck: {test: 'wget -qO- 127.0.0.1/health', "+r.check+"}\n")
		}
	}
	return text
}
