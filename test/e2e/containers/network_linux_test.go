//go:build integration

package containers

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

// The container web runs on n3, and its sibling on n2. The test itself is at 10.99.0.254.
func TestNetworkLooksLikeThatOfDocker(t *testing.T) {
	machine.SkipUnlessRelease(t) // TestPrivateContainersReachOnlyTheirSiblings runs for every change
	s := enter(t)
	if s == nil {
		return
	}
	s.Write("root/www/cgi-bin/client", "#!/bin/sh\necho; echo from $REMOTE_ADDR")
	s.Build("app", "")
	s.RunOn("builder", "podman save -q -o app.tar app")
	s.startSeparateHosts()
	s.Write("shop.yaml", s.Expand(`
name: shop
children:
  - {id: db, image: ./app.tar, network: private, selector: {node: n2}, volumes: ["VOLUMES/trace:/trace"], command: sh,
     args: [-c, 'until [ -e /trace/waited ]; do usleep 100000; done; exec /server']}
  - {id: web, image: ./app.tar, network: private, selector: {node: n3}, volumes: ["VOLUMES/trace:/trace"], command: sh,
     args: [-c, 'until nc -w 1 db 80 -e true; do touch /trace/waited; done; exec /server'],
     container_port: 80, publish: "[::]:8080"}
`))
	run := func(script string) string { t.Helper(); return s.RunOn("builder", separateCLI+script) }
	eventually := func(script string, want ...string) {
		t.Helper()
		await.Nil(t, script, func() error {
			out, _ := s.Try(separateCLI + script)
			return harness.Lacks(out, want...)
		})
	}
	const inWeb, outside = "./supnode exec shop/web < /dev/null -- ", "timeout 3 wget -qO- 10.99.0.254:81"
	run(`./supnode apply shop.yaml; busybox httpd -p 10.99.0.254:81 -h root/www > /dev/null 2>&1
		ip addr add 2001:db8::254/64 dev lan nodad; nsenter --net=/run/net2 ip addr add 2001:db8::2/64 dev eth0 nodad`)
	eventually(inWeb+"wget -qO- db", "app") // db listens only after web has had to wait
	run("./supnode nodes restart n3")
	eventually(inWeb+"nslookup db. 127.0.0.11", "Address: 24")
	for node, client := range map[string]string{"10.99.0.1": "10.99.0.254", "10.99.0.3": "10.99.0.254", "[2001:db8::2]": "2001:db8::254"} {
		eventually("busybox wget -qO- 'http://"+node+":8080/cgi-bin/client'", "from ", client)
	}

	eventually(inWeb+outside, "app")
	run(`nsenter --net=/run/net3 sh -ec 'iptables -t nat -F; iptables -t nat -X'
		nsenter --net=/run/net2 sh -c 'echo 0 > /proc/sys/net/ipv4/ip_forward'`)
	eventually("./supnode status", "no default route for IPv4", "forwarding is off")
	eventually(inWeb+outside, "app")
	eventually(inWeb+"wget -qO- db", "app")
	eventually("busybox wget -qO- 10.99.0.1:8080/cgi-bin/client", "from ", "10.99.0.254")
}

func TestPrometheusReachesEachPrivateReplica(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Write("root/www/cgi-bin/metrics", "#!/bin/sh\necho Content-Type: text/plain; echo; echo \"up{host=\\\"$(hostname)\\\"} 1\"")
	s.Push("v1", "shop/web:1", "")
	h := s.startHosts(3)
	s.Write("shop.yaml", `{name: shop, children: [
  {id: web, image: "`+registry+`/shop/web:1", count: 2, container_port: 80, ready: {http: /}, labels: {__metrics_path__: /cgi-bin/metrics}},
  {id: site, image: "`+registry+`/shop/web:1", container_port: 80, ready: {http: /}, labels: {__metrics_path__: /index.html}}]}`)
	h.Run("supnode apply shop.yaml")
	listing, err := harness.Get(h.Node("n1").Admin + "/v1/endpoints?format=prometheus&private=true")
	s.Must(err)
	var groups []struct {
		Targets []string
		Labels  map[string]string
	}
	if s.Must(json.Unmarshal([]byte(listing), &groups)); len(groups) != 3 {
		t.Fatalf("the targets are %s, want three", listing)
	}
	for _, g := range groups {
		page, err := harness.Get(g.Targets[0] + g.Labels["__metrics_path__"])
		want := `up{host="` + strings.Replace(g.Labels["__meta_supnode_child"], ".", "-", 1)
		if g.Labels["instance"] == "shop/site" { // a page is not for viewers
			want = "instead of 200 and text/plain"
		}
		s.Contains(fmt.Sprint(page, err), want)
	}
}
