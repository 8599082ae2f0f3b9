package cli_test

import (
	"bufio"
	"context"
	"io"
	"strings"
	"testing"

	"github.com/supnode/supnode/cli"
)

// firstLine interrupts a command after its first line of output and returns that line.
func (s *server) firstLine(line string) string {
	ctx, cancel := context.WithCancel(s.t.Context())
	r, w := io.Pipe()
	go func() {
		defer w.Close()
		new(cli.Program).Run(ctx, append(strings.Fields(line), "--addr", s.admin), cli.IO{Out: w, Err: w})
	}()
	first, _ := bufio.NewReader(r).ReadString('\n')
	cancel()
	io.Copy(io.Discard, r)
	return first
}

func TestTargetsThatAreNotRunningChildren(t *testing.T) {
	t.Parallel()
	s := startServer(t, "")
	s.prints(0, "apply --watch 0 "+s.write("shop.yaml", `name: shop
children:
  - {id: web, count: 0, port: 8000, command: /bin/sleep, args: [1000]}
  - id: back
    supervisor:
      children: [{id: worker, count: 1, command: /bin/sleep, args: [1000]}]
`))
	for _, tc := range [][2]string{
		{"forward 0 shop/web", "forwards to shop/web"},
		{"forward 0 shop/back:8000", "shop/back is a supervisor"},
	} {
		if got := s.firstLine(tc[0]); !strings.Contains(got, tc[1]) {
			t.Errorf("supnode %s printed %q, want %q", tc[0], got, tc[1])
		}
	}
	s.prints(1, "children rm shop/back/worker", "supnode scale shop/back/worker 0")
	s.prints(1, "children rm shop/back/worker -o json", `"code":"child_not_found"`)
	s.prints(1, "restart shop/web", "scaled to 0")
	s.prints(0, "stop shop/web", "0 stopped")
	s.prints(0, "ps shop/web -o json", `"children": []`)
	s.prints(0, "wait shop/web", "is ready")
	s.prints(0, "children show shop/web", "scaled to 0")
	s.prints(0, "children show shop/web -o json", `"children": []`)

	for _, line := range []string{"ps shop/", "ps /", "wait shop/", "scale shop/ 2", "scale /web 2"} {
		s.prints(2, line, "invalid path")
	}
	s.prints(2, "logs shop --tail -5", "--tail -5")

	s.prints(0, "stop shop")
	s.prints(0, "ps shop", "shop is stopped")
	s.prints(1, "ps shop/web", "shop is stopped")
}
