package clustertest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

// runIfCounter is the program of the test below: it counts its starts in its checkpoint, and reports
// the path of its child socket.
func runIfCounter() {
	if len(os.Args) < 2 || os.Args[1] != "count-starts" {
		return
	}
	at := os.Getenv("SUPNODE_CHILD_SOCKET")
	tell, err := net.Dial("unixgram", os.Getenv("NOTIFY_SOCKET"))
	if err != nil {
		fmt.Println("NOTIFY_SOCKET:", err)
		os.Exit(1)
	}
	ask := func(method, path, body string) string {
		text, status, err := requestOverSocket(at, method, path, body)
		if err != nil || status >= 300 {
			fmt.Println(method, path, status, text, err)
			os.Exit(1)
		}
		return text
	}
	var me sup.ChildInfo
	if err := json.Unmarshal([]byte(ask(http.MethodGet, "/me", "")), &me); err != nil || me.ID != sup.ChildID(os.Getenv("SUPNODE_CHILD")) {
		fmt.Println("who am I?", me, err)
		os.Exit(1)
	}
	kept, _, _ := strings.Cut(ask(http.MethodGet, "/checkpoint", ""), " ")
	starts, _ := strconv.Atoi(kept)
	ask(http.MethodPut, "/checkpoint", fmt.Sprintf("%d %s", starts+1, at))
	if _, status, _ := requestOverSocket(at, http.MethodPut, "/checkpoint", strings.Repeat("x", 64<<10+1)); status != http.StatusRequestEntityTooLarge {
		fmt.Println("too large a checkpoint:", status)
		os.Exit(1)
	}
	if _, err := tell.Write([]byte("READY=1")); err != nil {
		fmt.Println("ready:", err)
		os.Exit(1)
	}
	time.Sleep(math.MaxInt64) // without cgo, the runtime would report an empty select as a deadlock
}

// requestOverSocket sends a request over a Unix socket.
func requestOverSocket(at, method, path, body string) (text string, status int, err error) {
	client := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", at)
		}}}
	req, err := http.NewRequest(method, "http://me"+path, strings.NewReader(body))
	if err != nil {
		return "", 0, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return "", 0, err
	}
	defer resp.Body.Close()
	all, err := io.ReadAll(resp.Body)
	return string(all), resp.StatusCode, err
}

// A command's checkpoint reaches its next incarnation on any node. Its child socket rejects other
// processes and is removed on exit. Commands placed by the same entry get separate sockets.
func TestRule_S60_ChildSocket(t *testing.T) {
	t.Parallel()
	needPeerCredentials(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	c := newCluster(t, 3, 0, func(c *node.Config) { c.Exec.Allow = append(c.Exec.Allow, self) })
	c.start("n1", "n2", "n3")
	c.ready()
	ctx := bounded(t, await.Timeout)
	args := sup.Args(map[string]any{"command": self, "args": []string{"count-starts"}, "ready": map[string]any{"notify": true}})
	children := []sup.ChildSpec{{ID: "counter", Behavior: "exec", Args: args}, {ID: "other", Behavior: "exec", Args: args}}
	if _, err := sup.Start(ctx, c.nodes["n1"], sup.Options{Name: "pool", Children: children, Selector: sup.OnNode("n2")}); err != nil {
		t.Fatal(err)
	}
	kept := func(starts string) (door string) {
		t.Helper()
		await.Nil(t, starts+" starts are kept", func() error {
			state, _, err := c.nodes["n1"].Checkpoint(ctx, c.nodes["n1"].Ref("pool", "counter"))
			n, at, _ := strings.Cut(string(state), " ")
			if door = at; n != starts {
				return fmt.Errorf("checkpoint is %q, %v", state, err)
			}
			return nil
		})
		return door
	}
	door := kept("1")
	if text, status, err := requestOverSocket(door, http.MethodGet, "/checkpoint", ""); err == nil {
		t.Errorf("an unrelated process got the response %d %s", status, text)
	}
	pool, err := sup.Find(ctx, c.nodes["n1"], "pool")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := pool.RestartChild(ctx, "counter"); err != nil {
		t.Fatal(err)
	}
	if kept("2") == door {
		t.Error("two incarnations share a socket")
	}
	if _, err := os.Stat(door); !os.IsNotExist(err) {
		t.Errorf("the socket of an exited incarnation still exists: %v", err)
	}
}

// needPeerCredentials skips the test if SO_PEERCRED describes its caller, as under gVisor. An unconnected
// socket then appears to have a peer.
func needPeerCredentials(t *testing.T) {
	t.Helper()
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	succeed(t, err)
	defer syscall.Close(fd)
	if peer, err := syscall.GetsockoptUcred(fd, syscall.SOL_SOCKET, syscall.SO_PEERCRED); err == nil && int(peer.Pid) == os.Getpid() {
		t.Skip("needs SO_PEERCRED, to identify the client of a Unix socket")
	}
}
