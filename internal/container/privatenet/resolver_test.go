package privatenet

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/supnode/supnode/internal/poll"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestUpstreamServersAreAskedInTurn(t *testing.T) {
	for servers, want := range map[string]string{
		"3s NOERROR":                         "3s NOERROR",
		"9s NOERROR, 0s failure":             "9s NOERROR",
		"0s NXDOMAIN, 0s NOERROR":            "0s NXDOMAIN",
		"0s failure, 0s NXDOMAIN":            "0s NXDOMAIN",
		"1h NOERROR, 1h NOERROR, 0s NOERROR": "2s NOERROR",
		"3s NOERROR, 0s NXDOMAIN":            "3s NOERROR",
		"3s failure, 0s NXDOMAIN":            "3s NXDOMAIN",
		"1h NOERROR, 0s NXDOMAIN":            "4s NXDOMAIN",
		"1h NOERROR, 1h NOERROR":             "10s failure",
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), forwardTimeout)
			defer cancel()
			began, result := time.Now(), "failure"
			reply := askInTurn(ctx, strings.Split(servers, ", "), func(ctx context.Context, server string) *dns.Msg {
				after, answer, _ := strings.Cut(server, " ")
				delay, _ := time.ParseDuration(after)
				if !poll.Sleep(ctx, delay) || answer == "failure" {
					return nil
				}
				return emptyReply(new(dns.Msg), dns.StringToRcode[answer])
			})
			if reply != nil {
				result = dns.RcodeToString[reply.Rcode]
			}
			if got := fmt.Sprint(time.Since(began), " ", result); got != want {
				t.Errorf("%s: got %s, want %s", servers, got, want)
			}
		})
	}
}

func TestOpenQueriesOutlastTheLimitAndTheStop(t *testing.T) {
	var tasks sync.WaitGroup
	t.Cleanup(tasks.Wait)
	hosts := filepath.Join(t.TempDir(), "hosts")
	check(t, os.WriteFile(hosts, []byte("240.0.0.1 db\n"), 0o644))
	listen := func() net.PacketConn {
		conn, err := net.ListenPacket("udp4", "127.0.0.1:0")
		check(t, err)
		check(t, conn.SetDeadline(time.Now().Add(time.Minute)))
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	upstream, socket := listen(), listen()
	const queries, sockets = 300, 100
	r := NewResolver(func() []string { return []string{upstream.LocalAddr().String()} }, sockets)
	stop, stopReading := context.WithCancel(t.Context())
	defer stopReading()
	tasks.Go(func() { r.ServeUDP(t.Context(), stop, socket, hosts) })
	client, err := dns.Dial("udp", socket.LocalAddr().String())
	check(t, err)
	defer client.Close()
	check(t, client.SetDeadline(time.Now().Add(time.Minute)))
	expect := func(name string, code int) {
		t.Helper()
		if reply, err := client.ReadMsg(); err != nil || reply.Question[0].Name != name || reply.Rcode != code {
			t.Fatalf("want code %d for %s, got %v, %v", code, name, reply, err)
		}
	}
	check(t, client.WriteMsg(new(dns.Msg).SetUpdate("test.")))
	expect("test.", dns.RcodeNotImplemented)
	for range queries { // the upstream server is still silent, which does not affect siblings
		check(t, client.WriteMsg(new(dns.Msg).SetQuestion("other.test.", dns.TypeA)))
		check(t, client.WriteMsg(new(dns.Msg).SetQuestion("db.", dns.TypeA)))
		expect("db.", dns.RcodeSuccess)
	}
	stopReading()
	for range queries {
		packet, query := make([]byte, dns.MinMsgSize), new(dns.Msg)
		n, from, err := upstream.ReadFrom(packet)
		check(t, err)
		check(t, query.Unpack(packet[:n]))
		sendUDP(upstream, from, query, emptyReply(query, dns.RcodeNameError))
		expect("other.test.", dns.RcodeNameError)
	}
}
