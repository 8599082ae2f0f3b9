//go:build integration

package main

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

func TestMain(m *testing.M) {
	machine.Parallel = 4
	os.Exit(machine.Run(m))
}

func TestScenarios(t *testing.T) {
	machine.SkipUnlessTiming(t)
	probe, err := newNetwork(1)
	if err != nil {
		t.Skip(err)
	}
	probe.close()
	binary, err := cluster.Build(t.TempDir(), false)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range scenarios {
		tooSlow := s.ttl == defaultTTL && s.rtt >= 100*time.Millisecond
		if tooSlow && s.name != "connect" || s.name == "loss-10%-40s" {
			continue // measurements of conditions beyond the guarantee
		}
		t.Run(s.String(), func(t *testing.T) {
			t.Parallel()
			r, err := s.run(t.Context(), binary)
			if err != nil {
				t.Fatal(err)
			}
			if tooSlow && r.advice == "-" {
				t.Error("the agent did not recommend a longer lease")
			}
		})
	}
}

func TestNetworkDelaysAndDropsPackets(t *testing.T) {
	machine.SkipUnlessTiming(t)
	n, err := newNetwork(2)
	if err != nil {
		t.Skip(err)
	}
	defer n.close()
	var from net.Conn
	var to net.PacketConn
	if err := errors.Join(
		n.hosts[1].do(func() (err error) { to, err = net.ListenPacket("udp", ":9"); return err }),
		n.hosts[0].do(func() (err error) { from, err = net.Dial("udp", address(1)+":9"); return err }),
	); err != nil {
		t.Fatal(err)
	}
	defer from.Close()
	defer to.Close()
	n.degrade(100*time.Millisecond, 0.5)
	start := time.Now()
	for i := range 150 { // the last 50 only mark the end
		_, _ = from.Write([]byte{byte(i)})
	}
	_ = to.SetReadDeadline(start.Add(time.Minute))
	received := -1
	for b := []byte{0}; b[0] < 100; received++ {
		if _, _, err := to.ReadFrom(b); err != nil || time.Since(start) < 50*time.Millisecond {
			t.Fatalf("after %s: %v", time.Since(start), err)
		}
	}
	if received < 20 || received > 80 {
		t.Errorf("%d of 100 packets arrived, want about half", received)
	}
}
