//go:build integration

package cli_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
	"github.com/supnode/supnode/test/process"
)

func TestDevRunsTheUsersManifestDespiteAContext(t *testing.T) {
	machine.SkipUnlessLong(t)
	t.Parallel()
	u, base := user{t, t.TempDir()}, machine.Base(3)
	u.run("context add prod --addr "+machine.Addr(), "")
	u.run("context use prod", "")
	const script = "#!/bin/sh\necho \"$SUPNODE_NODE has ${#PASSWORD} characters\"\nexec sleep 1000\n"
	u.write("shop/app/web", script)
	u.write("own", script)
	u.write("shop/shop.yaml", fmt.Sprintf(`{name: shop, children: [
		{id: web, bundle: app, command: ./web, require: {role: web}, secrets: {PASSWORD: pw}}, {id: own, command: %q}]}`, filepath.Join(u.dir, "own")))
	dev := process.Start(t, u.command(fmt.Sprintf("dev shop/shop.yaml --tag n2:role=web --dir data --base-port %d", base)))
	addr := fmt.Sprintf(" --addr http://127.0.0.1:%d", base+1001)
	await.Nil(t, "the suggested commands", func() error {
		if said := dev.Said(); !strings.Contains(said, "logs -f shop"+addr) {
			return fmt.Errorf("so far:\n%s", said)
		}
		return nil
	})
	for _, want := range []string{`go to the context "prod"`, "created the secret pw", "shop: applied"} {
		if !strings.Contains(dev.Said(), want) {
			t.Fatalf("no %q in:\n%s", want, dev.Said())
		}
	}
	await.Nil(t, "the bundle's output", func() error { return u.try("logs shop/web"+addr, "n2 has 26 characters") })
	await.Nil(t, "the own program's output", func() error { return u.try("logs shop/own"+addr, "has 0 characters") })
	if u.try("ps demo"+addr, "") == nil {
		t.Error("the demo runs too")
	}
	dev.Leaves(os.Interrupt)
}

func TestDevRejectsBadInput(t *testing.T) {
	machine.SkipUnlessLong(t)
	t.Parallel()
	u := user{t, t.TempDir()}
	u.write("compose.yaml", "services: {web: {image: nginx, privileged: true}}")
	u.write("shop.yaml", "{name: shop, children: [{id: web, command: /bin/true, replicas: 2}]}")
	for args, want := range map[string]string{
		"none.yaml": "no such file", "compose.yaml": "privileged is not supported", "shop.yaml": `did you mean "count"?`,
		"--tag zone": "expected KEY=VALUE", "--tag n2:zone=a": "the nodes are n1",
	} {
		out, err := u.command(fmt.Sprintf("dev --nodes 1 --base-port %d %s", machine.Base(1), args)).CombinedOutput()
		if err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: %v; want %q in:\n%s", args, err, want, out)
		}
	}
}
