package service

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/supnode/supnode/test/virtualtime"
)

type lateNode struct {
	Node
	until time.Time
}

func (n lateNode) LeaseIsLate() bool { return time.Now().Before(n.until) }

func TestF3TransferPausesWhileLeaseIsLate(t *testing.T) {
	const pieces = 4
	for late, want := range map[time.Duration]time.Duration{0: 0, 3 * pauseStep: 3 * pauseStep, time.Hour: pieces * maxPause} {
		for name, transfer := range map[string]func(net.Conn, []byte) (int, error){"read": net.Conn.Read, "write": net.Conn.Write} {
			virtualtime.Test(t, func(t *testing.T) {
				ours, theirs := net.Pipe()
				defer ours.Close()
				go io.Copy(io.Discard, theirs)
				go theirs.Write(make([]byte, pieces*pacedBytes))
				began := time.Now()
				conn := (&Host{Node: lateNode{until: began.Add(late)}}).Paced(ours)
				for range 2 * pieces {
					if _, err := transfer(conn, make([]byte, pacedBytes/2)); err != nil {
						t.Fatal(err)
					}
				}
				if took := time.Since(began); took != want {
					t.Errorf("a %s with a lease that is late for %s took %s, want %s", name, late, took, want)
				}
			})
		}
	}
}
