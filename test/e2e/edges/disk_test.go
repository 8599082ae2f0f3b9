//go:build integration

package edges

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
)

// mount mounts a file system of the given size in MiB on dir.
func mount(t *testing.T, dir string, size int) {
	t.Helper()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%dm,mode=700", size)); err != nil {
		t.Skipf("a disk that can be filled or made read-only needs root and mount(2): %v", err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
}

// fillDisk fills a disk.
func fillDisk(t *testing.T, dir string) (remove func()) {
	t.Helper()
	file := filepath.Join(dir, "ballast")
	f, err := os.Create(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for block := make([]byte, 1<<16); len(block) > 0; {
		n, err := f.Write(block)
		if errors.Is(err, unix.ENOSPC) {
			block = block[:len(block)/2*min(1, n+1)]
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return func() {
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
	}
}

// startWithDisk starts a cluster in which the data directory of n3 is a disk of its own.
func startWithDisk(t *testing.T) (w *testCluster, disk string) {
	w = startCluster(t, func(_ *testCluster, n *cluster.Node) {
		if n.Name == "n3" {
			disk = n.Data
			mount(t, disk, 72)
		}
	})
	if a := ask(t, "GET", w.url("n3", "/readyz"), ""); !strings.Contains(a.body, "MiB free") {
		t.Errorf("readyz does not mention the disk: %s", a.body)
	}
	return w, disk
}

// awaitBody waits until the answer to a GET contains some text.
func awaitBody(t *testing.T, url, want string) {
	t.Helper()
	await.Nil(t, url+" to answer with "+want, func() error {
		if a, err := try(within(t), "GET", url, ""); err != nil || !strings.Contains(a.body, want) {
			return fmt.Errorf("%d %s, %v", a.status, a.body, err)
		}
		return nil
	})
}

// writeWithoutN3 makes a write that n3 misses. The result waits until n3 is ready and has that write.
func writeWithoutN3(t *testing.T, w *testCluster) (awaitN3 func()) {
	if a := ask(t, "POST", w.url("n2", "/v1/supervisors"), `{"name": "meanwhile"}`); a.status != 201 {
		t.Errorf("a write failed with two of three servers up: %d %s", a.status, a.body)
	}
	return func() {
		if err := w.Ready(within(t), "n3"); err != nil {
			t.Fatalf("%v\n%s", err, w.Node("n3").Tail(30))
		}
		awaitBody(t, w.url("n3", "/v1/status"), `"role":"follower"`)
		awaitBody(t, w.url("n3", "/v1/supervisors/meanwhile?consistency=stale"), `"running"`)
		if trouble, err := w.Trouble(); err != nil || len(trouble) > 0 {
			t.Errorf("%q, %v", trouble, err)
		}
	}
}

func (w *testCluster) awaitChildOnN3(t *testing.T) {
	t.Helper()
	await.Nil(t, "c3 to be back on n3", func() error {
		if got := w.incarnations(t)["c3"]; !strings.HasPrefix(got, "running on n3") {
			return errors.New(got)
		}
		return nil
	})
}

func stop(t *testing.T, n *cluster.Node) {
	t.Helper()
	if err := n.Term(); err != nil {
		t.Fatal(err)
	}
	if _, err := n.Wait(within(t)); err != nil {
		t.Fatal(err)
	}
}

// A full disk suspends only the server, also if it leads and at a start. No child restarts for it.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	w, disk := startWithDisk(t)
	n3, unharmed := w.Node("n3"), w.undisturbed(t, "n1", "n2", "n3")
	await.True(t, "n3 to lead", func() bool {
		return ask(t, "POST", w.url("n1", "/v1/raft/transfer-leadership?to=n3"), "").status == 200
	})
	fill := func() (makeRoom func()) {
		makeRoom = fillDisk(t, disk)
		for i := 0; !strings.Contains(ask(t, "GET", w.url("n3", "/readyz"), "").body, "suspended"); i++ { // until the log needs another page
			if i == 200 {
				t.Fatalf("the server with the full disk is not suspended:\n%s", n3.Tail(30))
			}
			child := fmt.Sprintf(`{"behavior": "exec", "restart": "temporary", "selector": {"node": "n1"}, "args": [{"command": "/bin/true", "env": {"A": %q}}]}`, strings.Repeat("x", 100_000))
			try(within(t), "POST", w.url("n1", "/v1/supervisors"), `{"children": [`+strings.Replace(child, "{", `{"id": "filler", `, 1)+`]}`)
		}
		awaitBody(t, w.url("n1", "/v1/problems"), "its server is suspended")
		awaitBody(t, w.url("n1", "/v1/servers"), "its disk is full")
		return makeRoom
	}
	makeRoom := fill()
	awaitN3 := writeWithoutN3(t, w)
	makeRoom()
	awaitN3()
	unharmed()

	makeRoom = fill()
	stop(t, n3)
	if err := n3.Start(); err != nil {
		t.Fatal(err)
	}
	awaitBody(t, w.url("n3", "/readyz"), "suspended")
	w.awaitChildOnN3(t)
	unharmed = w.undisturbed(t, "n1", "n2", "n3")
	makeRoom()
	awaitN3()
	unharmed()
}

// No other host could run a second copy, so the only server keeps its commands for longer than a lease.
func TestFullDiskOfTheOnlyServer(t *testing.T) {
	t.Parallel()
	l := newSingleServer(t, "")
	mount(t, l.data, 72)
	p, api := start(t, l.file), "http://"+l.admin
	awaitBody(t, api+"/readyz", `"ready": true`)
	cli := func(args ...string) string {
		t.Helper()
		_, out, complaints := supnode(t, append([]string{"--addr", api}, args...)...)
		return out + complaints
	}
	starts := filepath.Join(l.dir, "starts")
	wantOutput(t, cli("run", "site", "--", "/bin/sh", "-c", "echo $$ >> "+starts+"; exec sleep 1000"), "site")
	create := func(i int) bool {
		body := fmt.Sprintf(`{"name": "s%d", "children": [{"id": "c", "behavior": "exec", "count": 0, `+
			`"args": [{"command": "/bin/true", "env": {"A": %q}}]}]}`,
			i, base64.StdEncoding.EncodeToString(noise(60_000)))
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second) // the write that fills the log gets no answer
		defer cancel()
		a, err := try(ctx, "POST", api+"/v1/supervisors", body)
		return err == nil && a.status == 201
	}

	makeRoom := fillDisk(t, l.data)
	var acknowledged []int
	next := 0
	for ; !strings.Contains(ask(t, "GET", api+"/v1/problems", "").body, "commands keep running"); next++ {
		if next == 200 {
			t.Fatal("the full disk takes every write")
		}
		if create(next) {
			acknowledged = append(acknowledged, next)
		}
	}
	wantOutput(t, cli("run", "late", "--", "/bin/true"), "its disk is full")
	const lease = 10 * time.Second
	time.Sleep(lease + 2*time.Second)
	if status := cli("status"); !strings.Contains(status, "its disk is full") {
		t.Errorf("status does not name the full disk as the cause:\n%s", status)
	}

	makeRoom()
	await.True(t, "a write to succeed", func() bool { next++; return create(next) })
	for _, i := range acknowledged {
		awaitBody(t, fmt.Sprint(api, "/v1/supervisors/s", i), `"running"`)
	}
	text, _ := os.ReadFile(starts)
	if pid, err := strconv.Atoi(strings.TrimSpace(string(text))); err != nil || unix.Kill(pid, 0) != nil {
		t.Errorf("the command has had the PIDs %q, want one that still runs", text)
	}
	p.Leaves(syscall.SIGTERM)
}

// noise returns bytes that cannot be compressed.
func noise(size int) []byte {
	b := make([]byte, size)
	rand.Read(b)
	return b
}

// A server with a read-only disk does not start until the disk is fixed, and names the cause and the remedy.
func TestReadOnlyDisk(t *testing.T) {
	t.Parallel()
	w, disk := startWithDisk(t)
	n3, unharmed := w.Node("n3"), w.undisturbed(t, "n1", "n2")
	stop(t, n3)
	remount := func(flags uintptr) error { return unix.Mount("", disk, "", unix.MS_REMOUNT|flags, "") }
	// The kernel refuses until the stopped node's processes have closed their files.
	await.Nil(t, "the disk to become read-only", func() error { return remount(unix.MS_RDONLY) })
	for range 2 {
		refused(t, n3.File, 1, "read-only file system", "remount the file system read-write", disk)
	}
	awaitN3 := writeWithoutN3(t, w)
	if err := errors.Join(remount(0), n3.Start()); err != nil {
		t.Fatal(err)
	}
	awaitN3()
	w.awaitChildOnN3(t)
	unharmed()
}

// /readyz fails with an explanation before the disk is full.
func TestNearlyFullDisk(t *testing.T) {
	t.Parallel()
	l := newSingleServer(t, "")
	mount(t, l.data, 40)
	p := start(t, l.file)
	await.Nil(t, "a leader", func() error {
		a, err := try(t.Context(), "GET", "http://"+l.admin+"/v1/nodes?timeout=1s", "")
		if err == nil && a.status != 200 {
			err = errors.New(a.body)
		}
		return err
	})
	a := ask(t, "GET", "http://"+l.admin+"/readyz", "")
	var r struct {
		Ready  bool
		Checks []struct {
			Name, Detail string
			OK           bool
		}
	}
	a.into(t, &r)
	found := false
	for _, c := range r.Checks {
		if c.Name == "disk" {
			found = !c.OK && strings.Contains(c.Detail, "MiB free in "+l.data+" (at least 64 are needed)")
		}
	}
	if a.status != 503 || r.Ready || !found {
		t.Errorf("%d %s", a.status, a.body)
	}
	p.Leaves(syscall.SIGTERM)
}
