//go:build integration

package edges

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
)

func TestDeployFromDirectory(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Config{Binary: program, Nodes: 1, Settings: "exec: {allow: null, uploads: ./uploads}"})
	n1 := h.Node("n1")
	run := func(status int, args ...string) string {
		t.Helper()
		got, stdout, stderr := supnode(t, append([]string{"--addr", n1.Admin}, args...)...)
		if got != status {
			t.Fatalf("%v: exit status %d: %s%s", args, got, stdout, stderr)
		}
		return stdout + stderr
	}
	laptop, seen := t.TempDir(), h.Path("seen")
	dist, manifest := filepath.Join(laptop, "dist"), filepath.Join(laptop, "shop.yaml")
	build := func(version string) {
		script := fmt.Sprintf("#!/bin/sh\necho %s >%s\nexec sleep ${1:-1000}\n", version, seen)
		if os.MkdirAll(dist, 0o700) != nil || os.WriteFile(filepath.Join(dist, "web"), []byte(script), 0o700) != nil {
			t.Fatal("cannot write the app")
		}
	}
	runs := func(version string) {
		t.Helper()
		await.True(t, version+" runs", func() bool { got, _ := os.ReadFile(seen); return string(got) == version+"\n" })
	}
	put(t, manifest, "name: shop\nchildren:\n  - {id: web, bundle: ./dist, command: ./web}\n")
	wantOutput(t, run(2, "apply", manifest), dist, "no such file")

	build("v1")
	typo := filepath.Join(laptop, "typo.yaml")
	put(t, typo, "name: shop\nchildren:\n  - {id: web, bundle: ./dist, command: ./wbe}\n")
	wantOutput(t, run(1, "apply", "--dry-run", typo), "child shop/web cannot start: "+dist+" has no file ./wbe")
	if out := run(0, "apply", "--dry-run", manifest); harness.Lacks(out, "would upload "+dist) != nil || strings.Contains(out, "warning") {
		t.Errorf("dry run: %s", out)
	}
	if out := run(0, "bundles", "list"); strings.Contains(out, "sha256") {
		t.Errorf("a dry run uploaded a bundle: %s", out)
	}
	wantOutput(t, run(0, "apply", manifest), "uploaded "+dist)
	runs("v1")
	if out := run(0, "apply", manifest); strings.Contains(out, "uploaded") || strings.Contains(out, "restart") {
		t.Errorf("an unchanged directory: %s", out)
	}
	build("v2")
	wantOutput(t, run(0, "apply", manifest), "restart", "bundle")
	runs("v2")
	run(0, "sup", "rollback", "shop", "1")
	runs("v1")
	build("job")
	run(0, "run", "job", "--bundle", dist, "--wait", "--", "./web", "0")
	runs("job")
	build("cron")
	run(0, "run", "cron", "--bundle", dist, "--every", "1s", "--", "./web", "0")
	runs("cron")
	run(0, "sup", "stop", "cron")

	c, err := client.New(client.Config{Addrs: []string{n1.Admin}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	digest, err := c.Upload(within(t), dist)
	if out := run(0, "bundles", "put", dist); err != nil || out != string(digest)+"\n" {
		t.Errorf("Upload returned %s, %v; bundles put printed %s", digest, err, out)
	}
	listed := run(0, "bundles", "list")
	wantOutput(t, listed, "shop/web")
	for want, body := range map[string]string{
		"interrupted":    "Content-Length: 9999\r\n\r\npart",
		"not a tar file": "Content-Length: 600\r\n\r\n" + strings.Repeat("x", 600),
	} {
		conn, err := net.Dial("tcp", n1.Admin)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(conn, "POST /v1/bundles HTTP/1.1\r\nHost: localhost\r\n", body)
		conn.(*net.TCPConn).CloseWrite()
		response, _ := io.ReadAll(conn)
		conn.Close()
		wantOutput(t, string(response), "400 Bad Request", want)
	}
	if files, _ := os.ReadDir(filepath.Join(n1.Data, "bundles")); len(files) != 4 || run(0, "bundles", "list") != listed {
		t.Errorf("bad uploads changed the store: %v", files)
	}

	full, bare := filepath.Join(laptop, "full"), filepath.Join(laptop, "bare")
	saved := run(0, "snapshot", "save", full)
	wantOutput(t, saved, "4 of 4 included")
	wantOutput(t, run(0, "snapshot", "save", "--no-bundles", bare), "0 of 4 included")
	if _, inspected, _ := supnode(t, "snapshot", "inspect", full); inspected != saved {
		t.Errorf("inspect printed\n%s\nbut save printed\n%s", inspected, saved)
	}
	h.Terminate("n1")
	whole, _ := os.ReadFile(full)
	wantOutput(t, saved, supervisor.Size(len(whole)).String())
	put(t, full+".cut", string(whole[:len(whole)-1024]))
	for _, restore := range []struct{ backup, want string }{{full + ".cut", "truncated"}, {bare, digest.Hex()}, {full, "only server"}} {
		os.RemoveAll(n1.Data)
		_, stdout, stderr := supnode(t, "raft", "recover", n1.Data, "--node", "n1", "--from", restore.backup, "--yes")
		wantOutput(t, stdout+stderr, restore.want)
	}
	os.RemoveAll(h.Path("uploads"))
	h.StartNodes("n1")
	wantOutput(t, run(0, "status"), "held after a recovery")
	await.True(t, "the restored bundle is unpacked", func() bool {
		trees, _ := filepath.Glob(filepath.Join(h.Dir, "uploads", "n1", "*", "web"))
		return len(trees) > 0
	})
}
