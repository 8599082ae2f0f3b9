package cli_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/supnode/supnode/cli"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// prints runs a command line and checks its status and output.
func (s *server) prints(status int, line string, want ...string) {
	s.t.Helper()
	out := s.run(status, strings.Fields(line)...)
	for _, text := range want {
		if !strings.Contains(out, text) {
			s.t.Errorf("supnode %s does not print %q:\n%s", line, text, out)
		}
	}
}

func (s *server) eventuallyPrints(line, want string) {
	s.t.Helper()
	await.True(s.t, line+" prints "+want, func() bool { return strings.Contains(s.run(0, strings.Fields(line)...), want) })
}

// background runs a command line and returns a function that waits for its error output.
func (s *server) background(ctx context.Context, line string) func() string {
	done := make(chan string, 1)
	go func() {
		var errs strings.Builder
		new(cli.Program).Run(ctx, append(strings.Fields(line), "--addr", s.admin), cli.IO{Out: io.Discard, Err: &errs})
		done <- errs.String()
	}()
	return func() string { return <-done }
}

func TestReplicaSetCommands(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	s := startServer(t, "")
	manifest := func(version, ready string) string {
		return s.write(version+".yaml", fmt.Sprintf(`name: shop
children:
  - {id: migrate, restart: transient, command: /bin/sh, args: [-c, "sleep 0.1; echo done > %[1]s/schema"], ready: {exit: true}}
  - id: web
    count: 2
    after: [migrate]
    port: 8000
    command: /bin/sh
    args: [-c, "echo $V ${PORT} $(cat %[1]s/schema); exec sleep 1000"]
    env: {V: %[2]s}
    ready: %[3]s
`, s.dir, version, ready))
	}
	good, bad := manifest("1.10", "{after: 10ms}"), manifest("2", "{notify: true}")
	s.prints(0, "apply --watch 0 "+good)
	s.eventuallyPrints("logs shop/web", "web.1 | 1.10 8000 done\nweb.2 | 1.10 8001 done\n")
	s.prints(0, "apply --dry-run "+bad, `env.V: "1.10" -> "2"`)

	applied := s.background(t.Context(), "apply "+bad)
	s.eventuallyPrints("sup show shop", "apply running: 0 of 2 done; now web.1")
	s.prints(1, "scale shop/web 3", "rollout is in progress")
	s.prints(1, "wait shop/web --timeout 100ms", "timed out")
	s.prints(1, "wait shop --timeout 300ms", "timed out")
	s.prints(0, "sup cancel shop")
	if out := applied(); !strings.Contains(out, "was cancelled") {
		t.Errorf("the cancelled apply printed %q", out)
	}
	s.prints(1, "wait shop", "apply cancelled")
	s.prints(1, "sup cancel shop", "no rollout")

	s.prints(0, "scale shop/web 0")
	s.prints(0, "scale shop web 3")
	s.prints(0, "children show shop/web.3", "8002")
	s.prints(1, "scale shop/migrate 2", "single child")
	s.prints(0, "wait shop", "ready")
	s.prints(0, "wait shop/web", "shop/web is ready")
	s.prints(0, "wait shop/migrate -o json", `"id": "migrate"`)
	s.prints(1, "wait shop/wbe", `no supervisor, replica set or child "shop/wbe"`)
	s.prints(0, "children show shop/web", "shop/web.1", "shop/web.3")
	s.prints(0, "children show shop/web -o json", `"children": [`, `"id": "web.3"`)
	s.prints(0, "stop shop/web", "3 stopped")
	s.prints(1, "wait shop/web", "shop/web is stopped")
	s.prints(0, "restart shop/web", "3 restarted")
	s.prints(0, "sup restart shop/web --watch 0", "3 restarted")

	ctx, interrupt := context.WithCancel(t.Context())
	restarted := s.background(ctx, "restart shop --watch 1h")
	s.eventuallyPrints("sup show shop", "restart running")
	interrupt()
	restarted()
	s.prints(0, "sup show shop", "restart cancelled")

	s.run(0, "run", "job", "--wait", "--", "/bin/sh", "-c", "exit 0")
	s.run(7, "run", "job", "--wait", "--", "/bin/sh", "-c", "exit 7")
	s.run(137, "run", "job", "--wait", "--", "/bin/sh", "-c", "echo last output; kill -KILL $$")
	s.prints(0, "run pool --count 2 --ready-after 1ms -- /bin/sleep 1000", "main.2")
	s.prints(0, "scale pool 1", "pool/main")
	s.prints(1, "nodes drain n1 --wait", "cannot move", "pool/main.1")
}

func TestFailedRolloutIsReportedAndBlocksNothing(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	s := startServer(t, "")
	manifest := func(version string) string {
		return s.write(version+".yaml", fmt.Sprintf(`name: shop
restart_intensity: {exceeded: wait}
children:
  - id: web
    count: 2
    command: /bin/sh
    args: [-c, 'test $V$SUPNODE_CHILD != v2web.2 && test $SUPNODE_CHILD != web.4 && exec sleep 1000']
    env: {V: %s}
    ready: {after: 300ms}
`, version))
	}
	s.prints(0, "apply --watch 0 "+manifest("v1"))
	s.prints(1, "apply "+manifest("v2"), "web.2")
	s.prints(0, "status", "warning: shop has mixed versions")
	s.prints(0, "sup list", "apply failed, mixed versions")
	s.prints(0, "sup export shop", "V: v1")

	s.prints(0, "scale shop/web 3 --watch 0")
	s.prints(0, "children show shop/web.1 -o json", `"v2"`)
	s.prints(0, "children show shop/web.3 -o json", `"v1"`)
	s.prints(1, "scale shop/web 4", "web.4")
	s.prints(0, "scale shop/web 3")
	s.prints(0, "status", "mixed versions")
	s.prints(1, "wait shop")
	if history := s.run(0, "sup", "history", "shop"); strings.Count(history, "\n") != 3 { // with the failed apply
		t.Errorf("scaling recorded a revision or a failure:\n%s", history)
	}

	s.prints(0, "rollback shop --watch 0", "count of shop/web from 3 to 2", "revision 1")
	s.prints(0, "wait shop", "is ready")
	s.prints(1, "rollback shop", "no earlier revision")
	s.prints(0, "apply --watch 0 "+manifest("v3"))
	s.prints(0, "rollback shop --watch 0", "revision 1")
	s.prints(0, "history shop", "\n3 ")

	s.prints(0, "stop shop/web.1")
	s.prints(1, "scale shop/web 1", "web.1 is stopped", "--force")
	s.prints(1, "sup restart shop", "web.1 is stopped", "--force")
	s.prints(0, "sup restart shop --force --watch 0", "1 restarted")
	s.prints(0, "scale shop/web 1 --force")
}
