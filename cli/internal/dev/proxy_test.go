package dev

import (
	"bufio"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
)

// echo answers lines until it is closed.
func echo(t *testing.T, addr string) net.Listener {
	t.Helper()
	var l net.Listener
	await.Nil(t, "an address to listen on", func() (err error) {
		l, err = net.Listen("tcp", addr)
		return err
	})
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				_, _ = io.Copy(c, c)
			}()
		}
	}()
	return l
}

func TestProxyForwardsPartitionsAndRefuses(t *testing.T) {
	t.Parallel()
	node := echo(t, "127.0.0.1:0")
	all, err := newProxies([]member{{name: "n1", port: node.Addr().String()}})
	if err != nil {
		t.Fatal(err)
	}
	defer all.close()
	addr := all.addr("n1", "n1")
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	answers := bufio.NewReader(c)
	say := func(text string) {
		t.Helper()
		if _, err := io.WriteString(c, text+"\n"); err != nil {
			t.Fatal(err)
		}
	}
	hear := func(text string) {
		t.Helper()
		_ = c.SetReadDeadline(time.Now().Add(await.Timeout))
		if got, err := answers.ReadString('\n'); err != nil || got != text+"\n" {
			t.Fatalf("heard %q (%v), want %q", got, err, text)
		}
	}
	say("one")
	hear("one")

	all.cut("n1")
	say("two")
	_ = c.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
	if got, err := answers.ReadString('\n'); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a partitioned node responded with %q (%v)", got, err)
	}
	all.join()
	hear("two")

	node.Close()
	refused := func() bool {
		c, err := net.Dial("tcp", addr)
		if err == nil {
			c.Close()
		}
		return errors.Is(err, syscall.ECONNREFUSED)
	}
	await.True(t, "the proxy to refuse as the port does", refused)
	defer echo(t, node.Addr().String()).Close()
	await.True(t, "the proxy to pass again", func() bool { return !refused() })
}
