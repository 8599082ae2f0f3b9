//go:build integration

package containers

import (
	"fmt"
	"os/exec"
	"syscall"
	"testing"

	"github.com/supnode/supnode/internal/container/privatenet"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

// haproxyHop takes the arguments of bind and of server. HAProxy, too, can enter the containers' networks.
const haproxyHop = `defaults
  mode tcp
  timeout connect 10s
  timeout client 1m
  timeout server 1m
listen hop
  bind %s
  server next %s
`

// BenchmarkNames compares connections from one private container to the name of another, on the same
// node and on another, with a chain of as many HAProxy processes. bench/forward measures them.
func BenchmarkNames(b *testing.B) {
	if _, err := exec.LookPath("haproxy"); err != nil {
		b.Skip("needs haproxy")
	}
	s := enter(b)
	if s == nil {
		return
	}
	forward := machine.Program(b, "bench/forward")
	s.Push("v1", "shop/web:1", "")
	h := s.startHosts(3)
	h.Run("supnode apply " + s.Write("shop.yaml", s.Expand(`
name: shop
children:
  - {id: db, image: "REGISTRY/shop/web:1", network: private, selector: {node: n1}}
  - {id: near, image: "REGISTRY/shop/web:1", network: private, selector: {node: n1}}
  - {id: far, image: "REGISTRY/shop/web:1", network: private, selector: {node: n2}}`)))
	for _, id := range []string{"db", "near", "far"} {
		h.Run(fmt.Sprintf(`ip netns attach %s "$(supnode children show shop %[1]s | sed -n 's/^pid  *//p')"`, id))
	}
	start := func(args ...string) {
		cmd := exec.CommandContext(b.Context(), args[0], args[1:]...)
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // like the proxy
		s.Must(cmd.Start())
		b.Cleanup(func() { _ = cmd.Wait() })
	}
	start("nsenter", "--net=/run/netns/db", forward, "serve", ":5432")
	for i, hop := range [][2]string{
		{"127.0.0.1:9000 namespace near", "127.0.0.1:5432 namespace db"},
		{"127.0.0.1:9000 namespace far", "127.0.0.1:9001"},
		{"127.0.0.1:9001", "127.0.0.1:5432 namespace db"},
	} {
		start("haproxy", "-f", s.Write(fmt.Sprint("haproxy", i), fmt.Sprintf(haproxyHop, hop[0], hop[1])))
	}
	for i, client := range []string{"near", "far"} {
		await.Nil(b, "HAProxy", func() error {
			out, _ := s.Try("printf p | nsenter --net=/run/netns/" + client + " busybox nc 127.0.0.1 9000 | tr p P")
			return harness.Lacks(out, "P")
		})
		fmt.Println(s.RunOn("builder", fmt.Sprintf("nsenter --net=/run/netns/%s %s compare 'name %d' %s:5432 127.0.0.1:9000",
			client, forward, i+1, privatenet.AddressOf("db"))))
	}
}
