package cli_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/admin"
	"github.com/supnode/supnode/cli"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/machine"
)

// asEcho makes this test binary a server that sends its node name, echoes its input until EOF and
// sends the byte count.
const asEcho = "TEST_AS_ECHO"

func echo(addr string) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	for {
		conn, err := l.Accept()
		if err != nil {
			os.Exit(1)
		}
		go func() {
			defer conn.Close()
			fmt.Fprintln(conn, os.Getenv("SUPNODE_NODE"))
			n, _ := io.Copy(conn, conn)
			fmt.Fprintf(conn, "%d bytes", n)
		}()
	}
}

// The forwarded address stays valid while the command moves. New connections wait instead of being
// refused.
func TestForwardFollowsCommand(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	c := supnodetest.Start(t, 3, supnodetest.Config(func(cfg *node.Config) {
		cfg.LeaseTTL = 10 * time.Second // the command moves when its node is killed, not because the machine is slow
		cfg.Exec = node.ExecConfig{Enabled: true, Allow: []string{program}}
	}))
	first := c.Follower()
	through := c.Leader() // serves the API; the command runs on another node
	api, err := admin.New(c.Node(through), admin.Options{})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(api)
	defer server.Close()
	port := machine.Base(1) + 1
	command, err := json.Marshal(map[string]any{"command": program, "env": map[string]string{asEcho: fmt.Sprintf("127.0.0.1:%d", port)}})
	if err != nil {
		t.Fatal(err)
	}
	pool := supervisor.Options{Name: "pool", Children: []supervisor.ChildSpec{{ID: "db", Behavior: "exec", Args: []json.RawMessage{command}, Names: []string{"database"},
		Selector: &supervisor.Selector{Kind: supervisor.SelectNode, Node: first, Fallback: supervisor.SelectLeastLoaded}}}}
	if _, err := supervisor.Start(t.Context(), c.Node(through), pool); err != nil {
		t.Fatal(err)
	}

	ctx, stop := context.WithCancel(t.Context())
	out, says := io.Pipe()
	var words strings.Builder
	ended := make(chan int, 1)
	go func() {
		ended <- new(cli.Program).Run(ctx, []string{"forward", "0", fmt.Sprintf("database:%d", port), "--addr", server.URL, "--timeout", "30s"}, cli.IO{Out: says, Err: &words})
	}()
	defer func() {
		stop()
		if status := <-ended; status != 0 || words.Len() > 0 {
			t.Errorf("status %d: %s", status, words.String())
		}
	}()
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	addr, _, _ := strings.Cut(line, " ")

	connect := func() (net.Conn, *bufio.Reader, supervisor.NodeName) {
		t.Helper()
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		r := bufio.NewReader(conn)
		at, err := r.ReadString('\n')
		if err != nil {
			t.Fatal(err)
		}
		return conn, r, supervisor.NodeName(strings.TrimSpace(at))
	}
	old, r, at := connect()
	defer old.Close()
	if at != first {
		t.Fatalf("it runs on %s, want %s", at, first)
	}
	fmt.Fprint(old, "still there?")
	if _, err := io.ReadFull(r, make([]byte, 12)); err != nil {
		t.Fatal(err)
	}
	soon, enough := context.WithTimeout(t.Context(), 4*time.Second)
	defer enough()
	if _, err := backend.Of(c.Node(through)).Connect(lateContext{soon}, supervisor.Key{Supervisor: "pool", Child: "db"}, "", machine.Base(1)+1); !errors.As(err, new(*supervisor.NotListeningError)) {
		t.Errorf("port without a listener: %v", err)
	}
	c.Kill(first)
	began := time.Now()
	conn, r, at := connect()
	t.Logf("the next connection waited for %s", time.Since(began))
	if at == first {
		t.Errorf("the command still runs on %s", at)
	}
	old.SetReadDeadline(time.Now().Add(supnodetest.Patience))
	if _, err := old.Read(make([]byte, 1)); err != io.EOF && !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the old connection is still open: %v", err)
	}
	fmt.Fprint(conn, "hello")
	conn.(*net.TCPConn).CloseWrite()
	if text, err := io.ReadAll(r); string(text) != "hello5 bytes" || err != nil {
		t.Errorf("%q %v", text, err)
	}
	conn.Close()
}

// lateContext is done a second after its deadline, like a context whose timer waits for the CPU.
type lateContext struct{ context.Context }

func (c lateContext) Deadline() (time.Time, bool) {
	deadline, ok := c.Context.Deadline()
	return deadline.Add(-time.Second), ok
}
