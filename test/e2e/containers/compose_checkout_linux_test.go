//go:build integration

package containers

import (
	"os/exec"
	"testing"
)

func TestComposeProjectRunsFromItsCheckout(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("needs git")
	}
	s := enter(t)
	if s == nil {
		return
	}
	s.Push("v1", "shop/web:1", "")
	h := s.startHosts(1)
	s.Write("shop/prod.yaml", s.Expand(`services:
  web: {image: "REGISTRY/shop/web:1", stop_grace_period: 0s, volumes: [".:/src", /src/cache, "./empty:/etc/empty:ro", ./old:/old]}
  db: {image: "REGISTRY/shop/web:1", stop_grace_period: 0s, command: sh -c 'until test -e /listen; do usleep 100000; done; exec /server'}
  cache: {image: "REGISTRY/shop/web:1", profiles: [cache]}`))
	s.Write("shop/code", "first")
	s.Write("shop/.env", "TRACKED=yes")
	s.Write("shop/old/row", "imported")
	h.Run("cd shop; git init -q; git add .; mkdir empty; tar -cC old . | supnode volumes import shop/old n1")
	const apply, inWeb = "supnode apply --watch 0 shop/prod.yaml", "supnode exec shop/web < /dev/null -- sh -ec "
	h.Run(apply, "mounted read-only")
	h.Run(inWeb+"'cat /src/code /src/.env; echo kept > /src/cache/a; echo written > /old/row; echo [$(ls -A /etc/empty)]'", "first", "TRACKED=yes", "[]")
	h.Refuses(inWeb+"'touch /src/new'", "Read-only")
	s.Write("shop/code", "second")
	h.Run(apply)
	h.Run(inWeb+"'cat /src/code /src/cache/a /old/row'", "second", "kept", "written")

	s.Write("blog/live.yaml", s.Expand(`services: {web: {image: "REGISTRY/shop/web:1"}}`))
	h.Run("supnode apply --dry-run blog/live.yaml shop/prod.yaml", "the Compose project blog", "the Compose project shop")

	// Neither an inactive service nor a closed port holds a client, and lookups do not need the node.
	h.Refuses(inWeb+"'timeout 8 wget -qO- cache'", "refused")
	pid := func(child string) string {
		return h.Run("supnode children show shop " + child + " | sed -n 's/^pid  *//p'")
	}
	web, db := "nsenter -m -n -t "+pid("web"), "nsenter -m -t "+pid("db")
	h.Await(web+" /bin/timeout 2 /bin/wget -qO- db 2>&1 || true", "refused")
	h.Must(h.Node("n1").Pause())
	out, _ := h.Try(web + " /bin/sh -c 'cat /etc/resolv.conf; nslookup db. 127.0.0.11'")
	h.Must(h.Node("n1").Resume())
	h.Contains(out, "nameserver 127.0.0.11", "Address: 24")
	h.Run(db + " /bin/touch /listen")
	h.Await(web+" /bin/wget -qO- db", "v1")
}
