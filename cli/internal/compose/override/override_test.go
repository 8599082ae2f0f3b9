package override

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/supnode/supnode/cli/internal/compose"
	"github.com/supnode/supnode/test/expect"
)

func optionsOf(text string) compose.Options {
	return compose.Options{Name: "shop", Files: []compose.File{{Name: "compose.yaml", Content: []byte(text)}}, Environ: []string{"PASS=s3cret"}}
}

var continuation = regexp.MustCompile(`\n *# `)

// apply returns the proposal for a project with its comments unwrapped, and the manifest that results from it.
func apply(t *testing.T, text string) (proposed, manifest string, err error) {
	return applyRefused(t, text, func(_, source string) bool { return source != "/etc/localtime" })
}

func applyRefused(t *testing.T, text string, refused RefusedPaths) (proposed, manifest string, err error) {
	o := optionsOf(text)
	proposed = Propose(t.Context(), o, compose.Known{}, refused)
	if proposed == "" || !compose.Detect([]byte(proposed)) {
		t.Fatalf("%s\ngot the proposal %q", text, proposed)
	}
	o.Files = append(o.Files, compose.File{Name: "compose.supnode.yaml", Content: []byte(proposed)})
	p, err := compose.Load(t.Context(), o)
	if err != nil {
		t.Fatalf("%v\n%s", err, proposed)
	}
	r, err := p.Convert(compose.Known{})
	return continuation.ReplaceAllString(proposed, " "), string(r.Manifest), err
}

const (
	head    = "services:\n  a:\n    image: x\n    "
	proxied = "\n    networks: [proxy]\nnetworks: {proxy: {external: true}}"
	labels  = "expose: [80]\n    labels:\n    - traefik.http.routers.a.rule=Host(`a.test`)"
)

func TestProposalRemovesTheRefusalsAndNamesTheirCosts(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, c := range []struct{ text, says, yields string }{
		{"volumes: ['/srv/my db:/d']", "sudo tar -cC '/srv/my db' . | supnode volumes import shop/a-my-db-volume NODE", `["a-my-db-volume:/d"]`},
		{"volumes: [/srv/db:/d]\n  b: {image: x, volumes: ['/srv/db/:/e:ro']}", "stays behind", `["a-db-volume:/e:ro"]`},
		{"volumes: [/srv/a/db:/d, /srv/b/db:/e]", "stays behind", `["a-db-volume:/d","a-db-volume-2:/e"]`},
		{"volumes: [{type: bind, source: /srv/db, target: /d/}]", "stays behind", `["a-db-volume:/d"]`},
		{"volumes: [/run/media/disk/db:/d]", "stays behind", `["a-db-volume:/d"]`},
		{"volumes: ['/etc/letsencrypt:/c:ro']", "renewed certificates", `["a-letsencrypt-volume:/c:ro"]`},
		{"volumes: [~/db:/d/]", "stays behind", `["a-db-volume:/d"]`},
		{"volumes: [~/db:/d]", "tar -cC ~/db .", `["a-db-volume:/d"]`},
		{"volumes: [/srv/db:/d]\n    scale: 2", "runs as one copy", `"count":1`},
		{"volumes: ['/proc:/p:ro']", "does not see the host's /proc", `"private","shutdown_timeout"`},
		{"volumes: [/srv/a.conf:/a.conf, ./d:/$$d, vv:/v, /anon, /etc/localtime:/l]", "runs without /srv/a.conf", `["d:/$d","vv:/v","a-anon:/anon","/etc/localtime:/l:ro"]`},
		{"volumes: ['./site:/s:ro']", "./site does not exist", `["a-site-volume:/s:ro"]`},
		{"volumes: [./d:/d, ./d/e:/e]", "does not show the volume", `["d:/d","a-e-volume:/e"]`},
		{"volumes: ['vv:/v:nocopy']", "begins with the image's files", `["vv:/v"]`},
		{"volumes: [vv:/v]\nvolumes: {vv: {driver: nfs, driver_opts: {a: b}}}", "volumes import shop/vv NODE", `["vv:/v"]`},
		{"cap_drop: [ALL]\n    dns: [192.0.2.1]\n    x-supnode: {accept: [dns], max_per_node: 1}", "Isolation is weaker", `"max_per_node":1`},
		{"security_opt: [no-new-privileges, 'apparmor:a']", "Isolation may be weaker", `"no_new_privileges":true`},
		{"networks: [m]\nnetworks: {m: {internal: true, driver: macvlan}}", "no addresses of their own on m", `"internal"`},
		{"network_mode: none", "Isolation is weaker", `"private"`},
		{"user: a$UNSET", "UNSET is empty", `"user":"a"`},
		{"user: $PASS", "PASS is stored unencrypted", `"user":"s3cret"`},
		{"deploy: {placement: {constraints: [node.role == manager, node.labels.a == b]}}", "does not meet node.role", `"require":{"a":"b"}`},
		{"restart: always\n  b: {image: x, depends_on: {a: {condition: service_completed_successfully}}}", "not restarted", `"exit":true`},
		{"healthcheck: {disable: true}\n  b: {image: x, depends_on: {a: {condition: service_healthy}}}", "b may start before a", `"after":["a"]`},
		{"init: true" + proxied, "pass --route SERVICE=HOST:PORT", `"private"`},
		{labels + "\n    - traefik.http.services.a.loadbalancer.healthcheck.path=/" + proxied, "served without the labels", `["a.test"]`},
	} {
		proposed, manifest, err := apply(t, head+c.text)
		if err != nil || !strings.Contains(proposed, c.says) || !strings.Contains(manifest, c.yields) || strings.Contains(proposed, "s3cret") {
			t.Errorf("%s\ngot %v\n%s\n%s", c.text, err, proposed, manifest)
		}
	}
}

func TestUnrelatedRefusalChangesNothingElse(t *testing.T) {
	t.Chdir(t.TempDir())
	const mounts = "/srv/shop.db:/shop.db, /srv/data:/data, '/proc:/p:ro', ./d:/d, vv:/v"
	const accepted = head + "volumes: [" + mounts + "]"
	project, err := compose.Load(t.Context(), optionsOf(accepted))
	expect.NoError(t, err)
	before, err := project.Convert(compose.Known{})
	expect.NoError(t, err)
	for _, text := range []string{
		accepted + "\n    user: $UNSET",
		accepted + "\n    cap_drop: [ALL]",
		accepted + "\n    network_mode: none",
		accepted + "\n    scale: 2",
		accepted + proxied,
		head + "volumes: [" + mounts + ", /srv/new.conf:/new.conf]",
	} {
		proposed, after, err := applyRefused(t, text, func(_, source string) bool { return source == "/srv/new.conf" })
		if err != nil || strings.Replace(after, `"count":1,`, "", 1) != string(before.Manifest) {
			t.Errorf("got %v\n%s\n%s\nwant\n%s", err, proposed, after, before.Manifest)
		}
	}
}

func TestSharedHostPathIsNotSplit(t *testing.T) {
	refused := func(service, source string) bool { return service == "a" && source != "/srv/d/allowed" }
	for _, text := range []string{
		"volumes: [/srv/d:/d]\n  b: {image: x, volumes: [/srv/d/:/d]}",
		"volumes: [/srv/d/e:/e]\n  b: {image: x, volumes: ['/srv/d:/d:ro']}",
		"volumes: [/srv/d/e:/e, /srv/d:/d, /srv/d/allowed:/allowed]",
	} {
		proposed, manifest, err := applyRefused(t, head+strings.Replace(text, "[", "[/srv/dd:/own, ", 1), refused)
		if err != nil || strings.Count(manifest, "-volume:") != 1 || !strings.Contains(proposed, "mounts the same files") {
			t.Errorf("got %v\n%s\n%s", err, proposed, manifest)
		}
	}
}

func TestProposalNeverDropsTheProtectionOfLabels(t *testing.T) {
	const harmless = "\n    - traefik.http.services.a.loadbalancer.healthcheck.path=/"
	for _, text := range []string{
		labels + harmless + "\n    - traefik.http.routers.a.middlewares=login@file",
		labels + harmless + "\n    - traefik.http.routers.a.entrypoints=vpn",
		labels + " && ClientIP(`10.0.0.0/8`)" + harmless,
		"expose: [80]\n    labels: {caddy: a.test, caddy.basicauth.me: hash, caddy.rewrite: /a /b}",
		"expose: [80]\n    environment: {VIRTUAL_HOST: a.test, NETWORK_ACCESS: internal, VIRTUAL_PROTO: https}",
	} {
		proposed, manifest, err := apply(t, head+"privileged: true\n    "+text+proxied)
		if err == nil || !strings.Contains(proposed, "cannot correct") {
			t.Errorf("%s\ngot %v\n%s\n%s", text, err, proposed, manifest)
		}
	}
}

func TestProposalListsWhatItCannotCorrect(t *testing.T) {
	proposed, _, err := apply(t, head+"privileged: true\n    environment: [A=$DB_PASSWORD]\n    volumes: [vv:/v]\nvolumes: {vv: {external: true}}")
	if err == nil || !strings.Contains(proposed, "DB_PASSWORD is not set") || !strings.Contains(proposed, "volumes import shop/vv") {
		t.Errorf("got %v\n%s", err, proposed)
	}
	if got := Propose(t.Context(), optionsOf(head+"volumes: [/srv:/d]\n    env_file: none"), compose.Known{}, NoPaths); got != "" {
		t.Errorf("a host path that nothing has refused is replaced:\n%s", got)
	}
}

func FuzzUserTextStaysText(f *testing.F) {
	for _, text := range []string{"a\nservices: {b: {image: y}}", "$A: #'\"", "\u2028a: [\u0085", "a], nodes: [n1", "\ufffe"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		text = strings.ReplaceAll(text, "$", "$$")
		const project = "volumes: [{type: bind, source: %+q, target: %+[1]q}]"
		proposed, manifest, err := apply(t, head+fmt.Sprintf(project, "/srv/"+text)+proxied)
		if err != nil || strings.Count(manifest, `{"id":`) != 1 || strings.Contains(manifest, `"nodes":`) {
			t.Errorf("got %v\n%s\n%s", err, proposed, manifest)
		}
	})
}
