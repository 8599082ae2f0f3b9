//go:build integration

package containers

import (
	"fmt"
	"os"
	"testing"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

// inside runs a script in the file system and the network of a container.
func (h *hosts) inside(supervisor, child, script string) (string, error) {
	pid := fmt.Sprintf(`$(supnode children show %s %s | sed -n 's/^pid  *//p')`, supervisor, child)
	return h.Try(fmt.Sprintf(`nsenter -t "%s" -m -n -u /bin/sh -c '%s'`, pid, script))
}

func (h *hosts) fetches(supervisor, child, addr, want string) {
	h.Helper()
	if out, err := h.inside(supervisor, child, "wget -qO- "+addr); err != nil || out != want {
		h.Errorf("%s/%s got %q from %s, want %q: %v", supervisor, child, out, addr, want, err)
	}
}

// namedApp has a job that needs its names from its first instruction on, including that of a later child.
const namedApp = `
name: %[1]s
children:
  - id: db
    image: REGISTRY/shop/web:1
    network: private
    aliases: [postgres]
    command: sh
    args: [-c, 'mkdir /a; echo %[1]s > /a/index.html; httpd -p 127.0.0.1:81 -h /a; httpd -p 0.0.0.0:82 -h /a; exec httpd -f -p "$(grep -w db /etc/hosts | cut -d" " -f1):5432" -h /a']
    container_port: 5432
    ready: {http: /}
    shutdown_timeout: 0s
  - id: migrate
    image: REGISTRY/shop/web:1
    network: private
    command: sh
    args: [-c, 'test "$(wget -qO- db:5432)" = %[1]s && grep -w web /etc/hosts']
    restart: transient
    ready: {exit: true}
    after: [db]
  - {id: web, image: "REGISTRY/shop/web:1", network: private, publish: %[2]d, route: {hosts: [%[1]s.test], tls: off},
     ready: {http: /}, after: [migrate]}
`

func TestPrivateContainersReachOnlyTheirSiblings(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Push("v1", "shop/web:1", "")
	h := s.startHosts(1)
	shop := s.Expand(fmt.Sprintf(namedApp, "shop", 9000))
	h.Run("supnode apply " + s.Write("shop.yaml", shop) + " " + s.Write("blog.yaml", s.Expand(fmt.Sprintf(namedApp, "blog", 9001))))
	for _, app := range []string{"shop", "blog"} {
		h.fetches(app, "web", "db:5432", app)
		h.fetches(app, "web", "postgres:82", app)
		// In a burst, the proxy connects without the node.
		if out, err := h.inside(app, "web", "for i in $(seq 50); do wget -qO- db:82; done | grep -cx "+app); out != "50" {
			t.Errorf("%s of 50 connections reached the database of %s: %v", out, app, err)
		}
	}
	if body, err := harness.Get("127.0.0.1:9000"); body != "v1" {
		t.Errorf("the published port: %q, %v", body, err)
	}
	h.Await("busybox wget -qO- --header 'Host: shop.test' 127.0.0.1", "v1")

	bridge, err := h.inside("shop", "db", "grep -w db /etc/hosts | cut -d\" \" -f1")
	s.Must(err)
	h.fetches("shop", "db", bridge+":82", "shop")
	for what, try := range map[string]func() (string, error){
		"another app":             func() (string, error) { return h.inside("blog", "web", "timeout 2 wget -qO- "+bridge+":82") },
		"the host":                func() (string, error) { return s.Try("timeout 2 busybox wget -qO- " + bridge + ":82") },
		"a sibling, on loopback,": func() (string, error) { return h.inside("shop", "web", "timeout 2 wget -qO- db:81") },
	} {
		if out, err := try(); err == nil {
			t.Errorf("%s reached the database: %s", what, out)
		}
	}

	// A running container learns of a later sibling, which may use the host's network.
	h.Run("supnode apply " + s.Write("shop.yaml", shop+s.Expand(`  - {id: api, count: 2, port: 8000, image: "REGISTRY/shop/web:1", ready: {http: /}}
  - {id: agent, per_node: true, port: 8010, image: "REGISTRY/shop/web:1", ready: {http: /}}`)))
	for _, addr := range []string{"api:8000", "api:8000", "agent:8010"} {
		h.fetches("shop", "web", addr, "v1")
	}
	for i, target := range []string{"shop/db", "shop/db:81"} { // at its bridge address and on loopback
		h.Run(fmt.Sprintf("exec > /dev/null 2>&1; supnode forward 910%d %s &", i, target))
		h.Await(fmt.Sprint("busybox wget -qO- 127.0.0.1:910", i), "shop")
	}
	const networkFiles = "find /run /dev/shm -name verdict"
	h.Contains(h.Run(networkFiles), "verdict")
	h.Run("supnode sup stop shop; supnode sup stop blog")
	h.Await("echo left: $("+networkFiles+"; ls /run/netns).", "left: .")
	h.Run("supnode rm shop; supnode rm blog") // the routes of a stopped app still answer
	h.Await("busybox wget -qO- $SUPNODE_ADDR/metrics", "supnode_proxy_running 0")
}

func TestPrivateContainerDoesNotStartWithoutItsRules(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Push("v1", "shop/web:1", "")
	// The programs break only after the node has tried them, or it would refuse the apply.
	s.intercept("podman", `case " $* " in *" run "*) touch $dir/broken;; esac`)
	for _, program := range []string{"nft", "ip6tables-restore"} {
		s.intercept(program, "if [ -e $dir/broken ]; then echo no such table; exit 1; fi")
	}
	h := s.startHosts(1)
	h.Refuses("supnode apply "+s.Write("shop.yaml", s.Expand(`{name: shop, children: [{id: db, image: "REGISTRY/shop/web:1", network: private,
		volumes: ["VOLUMES/trace:/trace"], command: touch, args: [/trace/ran]}]}`)), "cannot set up the private network", "no such table")
	if _, err := os.Stat(s.Path("volumes/trace/ran")); err == nil {
		t.Error("the program ran")
	}
}

func TestPrivateContainerStartsAcrossARestartInPlace(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Push("v1", "shop/web:1", "")
	s.intercept("podman", `case " $* " in *" run "*) touch $dir/held; until [ -e $dir/go ]; do sleep 0.1; done;; esac`)
	h := s.startHosts(1)
	h.Run("exec > /dev/null 2>&1; supnode apply " + s.Write("shop.yaml", s.Expand(`{name: shop, children: [{id: web, count: 1, image: "REGISTRY/shop/web:1",
		network: private, tty: true, user: app, hostname: frontend}]}`)) + " &")
	s.awaitFile("held")
	h.Run("supnode nodes restart n1")
	s.Write("go", "")
	h.Run("supnode wait shop") // until then, the PID is Podman's
	h.Await("supnode logs shop", "serving")
	h.fetches("shop", "web.1", "web:80", "v1")
	h.fetches("shop", "web.1", "frontend:80", "v1")
}

// startSeparateHosts starts three servers, each in its own network, which run the binary ./supnode.
func (s *sandbox) startSeparateHosts() {
	s.RunOn("builder", `mkdir -p cluster volumes/trace; cp $BINARY supnode; ./supnode tls init --dir cluster n1 n2 n3
		ip link add lan type bridge; ip addr add 10.99.0.254/24 dev lan; ip link set lan up
		for i in 1 2 3; do
			touch /run/net$i; unshare --net=/run/net$i true
			ip link add lan$i type veth peer name eth0 netns /run/net$i; ip link set lan$i master lan up
			nsenter --net=/run/net$i sh -ec "ip link set lo up; ip addr add 10.99.0.$i/24 dev eth0; ip link set eth0 up"
		done`)
	c := harness.New(s.TB, harness.Config{Binary: s.Path("supnode"), Dir: s.Path("cluster"), Uploads: true, Allow: []string{}})
	for i, name := range c.Names() {
		n := c.Node(name)
		n.Wrapper = []string{"nsenter", fmt.Sprint("--net=/run/net", i+1)}
		s.Must(n.Configure(fmt.Sprintf(`
node: {shutdown_timeout: null}
cluster: {lease_ttl: 20s, servers: [{name: n1, addr: "10.99.0.1:7100"}, {name: n2, addr: "10.99.0.2:7100"}, {name: n3, addr: "10.99.0.3:7100"}]}
rpc: {listen: null, advertise: null, tls: {ca: ca.pem, cert: %[1]s.pem, key: %[1]s-key.pem}}
admin: {listen: "10.99.0.%[2]d:8100", insecure: true}
publish: {allow: ["::"]}
exec: {cgroup: "off", containers: {images: [uploaded], volumes: [%q]}}
`, name, i+1, s.Path("volumes/**"))))
		s.UseStorage(name)
		s.Must(n.Start())
	}
	await.Nil(s.TB, "three nodes", func() error {
		_, err := s.Try(separateCLI + `test "$(./supnode nodes list | grep -cw up)" = 3`)
		return err
	})
}

const separateCLI = "export SUPNODE_CONFIG_DIR=$PWD SUPNODE_ADDR=http://10.99.0.1:8100\n"

// query has a connection as its standard streams. It records each answer, and the first failure.
const query = `#!/bin/sh
n=0
while echo $((n += 1)) && read -r answer && [ "$answer" = $n ]; do
  echo ok >> /trace/$0.$1
  [ $1 != short ] || exit 0
  usleep 50000
done
echo "$1 $n" >> /trace/failed
`

func TestPooledConnectionsSurviveAnUpgrade(t *testing.T) {
	machine.SkipUnlessRelease(t) // TestPrivateContainerStartsAcrossARestartInPlace runs for every change
	s := enter(t)
	if s == nil {
		return
	}
	s.Write("root/query", query)
	s.Build("app", "")
	s.RunOn("builder", "podman save -q -o app.tar app")
	s.startSeparateHosts()
	s.Write("shop.yaml", s.Expand(`
name: shop
children:
  - {id: db, image: ./app.tar, network: private, selector: {node: n2}, command: nc, args: [-ll, -p, "5432", -e, /bin/cat], ready: {tcp: "127.0.0.1:5432"}}
  - id: app
    image: ./app.tar
    network: private
    selector: {node: n3}
    after: [db]
    volumes: ["VOLUMES/trace:/trace"]
    command: sh
    args:
      - -c
      - |
        for i in 1 2 3; do { nc db 5432 -e /query $i; echo "connection $i ended" >> /trace/failed; } & done
        while :; do nc db 5432 -e /query short || echo connect >> /trace/failed; usleep 200000; done
`))
	cli := func(script string) string {
		t.Helper()
		return s.RunOn("builder", separateCLI+script)
	}
	awaitQueries := func() {
		t.Helper()
		s.RunOn("builder", "rm -f volumes/trace/query.*")
		await.Nil(t, "answers on all connections", func() error {
			if failed, err := os.ReadFile(s.Path("volumes/trace/failed")); err == nil {
				t.Fatalf("queries failed:\n%s", failed)
			}
			return harness.Lacks(s.RunOn("builder", "ls volumes/trace"), "query.1", "query.2", "query.3", "query.short")
		})
	}
	t.Log(cli("./supnode apply shop.yaml"))
	awaitQueries()
	t.Log(cli("{ cat supnode; echo; } > next; chmod 755 next; mv next supnode; ./supnode nodes restart --all"))
	awaitQueries()
}
