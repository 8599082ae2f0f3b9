//go:build integration

package cli_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/await"
)

// release writes a manifest whose worker is replaced before its web server, which exits if the version is "bad".
func (s *server) release(version string) string {
	return s.write(version+".yaml", fmt.Sprintf(`name: shop
children:
  - {id: worker, command: /bin/sleep, args: [1000], env: {V: %[1]s}, ready: {after: 10ms}}
  - id: web
    count: 2
    after: [worker]
    command: /bin/sh
    args: [-c, 'test %[1]s != bad && exec sleep 1000']
    ready: {after: 200ms}
`, version))
}

func TestRollbackAfterAFailedApplyAndAScale(t *testing.T) {
	t.Parallel()
	s := startServer(t, "")
	s.prints(0, "apply --watch 0 "+s.release("one"))
	s.prints(0, "apply --watch 0 "+s.release("two"))
	s.prints(1, "apply "+s.release("bad"))
	s.prints(0, "scale shop/web 3 --watch 0")
	s.prints(1, "wait shop")
	s.prints(0, "history shop", "failed: init_failed at shop/web.1")
	s.prints(0, "rollback shop --watch 0", "revision 2")
	s.prints(0, "sup export shop", "V: two")
	s.prints(0, "history shop", "failed: init_failed", "returned to revision 2")
	s.prints(0, "wait shop", "ready")
}

func TestApplyWithRollback(t *testing.T) {
	t.Parallel()
	s := startServer(t, "")
	s.prints(2, "apply --rollback-after 1m "+s.release("one"), "requires --rollback")
	if out := s.run(1, "apply", "--rollback", s.release("bad")); strings.Contains(out, "rolled back") {
		t.Errorf("a first apply was rolled back:\n%s", out)
	}
	s.prints(0, "apply --rollback --watch 0 "+s.release("one"))
	s.prints(0, "apply --rollback --watch 0 "+s.release("two"))
	s.prints(1, "apply --rollback "+s.release("bad"), "shop was rolled back to revision 2")
	s.prints(0, "children show shop/worker -o json", `"two"`)
	s.prints(0, "wait shop", "ready")
}

func TestRollbackFlagSparesTheDeployOfAColleague(t *testing.T) {
	t.Parallel()
	s := startServer(t, "")
	s.prints(0, "apply --watch 0 "+s.release("one"))
	hangs := s.write("hangs.yaml",
		"{name: shop, children: [{id: worker, command: /bin/sleep, args: [999], ready: {notify: true}, init_timeout: 1h}]}")
	first := s.background(t.Context(), "apply --rollback "+hangs)
	s.eventuallyPrints("sup show shop", "apply running")
	colleague := s.background(t.Context(), "apply --watch 0 "+s.release("two"))
	s.eventuallyPrints("sup show shop -o json", `"queued": 1`)
	s.prints(0, "sup cancel shop")
	if out := first(); !strings.Contains(out, "another request has changed the app") {
		t.Errorf("the overtaken apply printed %q", out)
	}
	colleague()
	s.prints(0, "sup export shop", "V: two")
}

func TestRollbackFlagUndoesAReleaseWhoseRequestsFail(t *testing.T) {
	s, _, manifest := newFlakySite(t, 1, 0)
	quickly := func(version string) string {
		return strings.Replace(manifest(version), "ready:", "update: {monitor: 0s}, ready:", 1)
	}
	s.apply(quickly("v1"))
	result := make(chan string, 1)
	go func() {
		out, _ := s.run(quickly("v2"), "apply", "-", "--rollback")
		result <- out
	}()
	s.Wait("v2 serves", func() bool { return s.get("n1", "/") == "200 v2" })
	await.True(t, "the apply ends", func() bool {
		s.get("n1", "/sick")
		return len(result) > 0
	})
	if out := <-result; !strings.Contains(out, "have begun to fail") || !strings.Contains(out, "rolled back to revision 1") {
		t.Errorf("the apply printed:\n%s", out)
	}
	s.Wait("v1 serves", func() bool { return s.get("n1", "/") == "200 v1" })
}

func TestRollbackFlagReturnsToTheDeployBeforeIt(t *testing.T) {
	t.Parallel()
	s := startServer(t, "")
	s.prints(0, "apply --watch 0 "+s.release("one"))
	gated := s.write("gated.yaml", fmt.Sprintf(`{name: shop, children: [
  {id: worker, command: /bin/sleep, args: [999], ready: {command: [test, -e, %s/gate]}, init_timeout: 1h}]}`, s.dir))
	colleague := s.background(t.Context(), "apply --watch 0 "+gated)
	s.eventuallyPrints("sup show shop", "apply running")
	own := s.background(t.Context(), "apply --rollback "+s.release("bad"))
	s.eventuallyPrints("sup show shop -o json", `"queued": 1`)
	s.write("gate", "")
	colleague()
	if out := own(); !strings.Contains(out, "rolled back to revision 2") {
		t.Errorf("the queued apply printed %q", out)
	}
}
