//go:build integration

package main

import (
	"errors"
	"testing"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/rounds"
	"github.com/supnode/supnode/test/machine"
)

func TestWorkloadScenarios(t *testing.T) {
	t.Parallel()
	for _, sc := range rounds.Scenarios() {
		t.Run(sc.Name, func(t *testing.T) {
			t.Parallel()
			ctx, o := setting(t, "loopback", false)
			requireClean(t, sc.Run(ctx, o, *keep))
		})
	}
}

func TestNetworkFaultsStopNoChild(t *testing.T) {
	machine.SkipUnlessTiming(t)
	runFaults(t, "loopback", true, "latency", "loss", "cut-link", "cut-link-one-way", "close-port-leader", "close-port-candidate",
		"block-dials-follower", "hang-handshakes-candidate")
}

func TestDiskStalls(t *testing.T) {
	machine.SkipUnlessTiming(t)
	runFaults(t, "off", true, "stall-disks", "stall-disk-leader", "stall-disk-follower", "stall-disk-isolate-leader", "stall-disks-isolate-follower")
}

func TestKillsWithFastFailover(t *testing.T) {
	machine.SkipUnlessTiming(t)
	runFaults(t, "loopback", false, append(kills, "kill-both-follower")...)
}

func TestKillsWithoutFastFailover(t *testing.T) {
	machine.SkipUnlessTiming(t)
	runFaults(t, "off", false, kills...)
}

// Pauses and partitions. The command runs each with both settings.
func TestPausesWithFastFailover(t *testing.T) {
	machine.SkipUnlessTiming(t)
	runFaults(t, "loopback", false, "pause-follower", "pause-both-leader", "freeze-follower")
}

func TestPausesWithoutFastFailover(t *testing.T) {
	machine.SkipUnlessTiming(t)
	runFaults(t, "off", false, "pause-leader", "pause-both-follower", "freeze-leader")
}

func TestPartitionsWithFastFailover(t *testing.T) {
	machine.SkipUnlessTiming(t)
	runFaults(t, "loopback", true, "isolate-leader", "mute-follower", "deafen-leader")
}

func TestPartitionsWithoutFastFailover(t *testing.T) {
	machine.SkipUnlessTiming(t)
	runFaults(t, "off", true, "isolate-follower", "mute-leader", "deafen-follower")
}

func TestRestartsInPlace(t *testing.T) {
	machine.SkipUnlessTiming(t)
	runFaults(t, "off", true, "reexec-all", "reexec-kill-leader", "reexec-pause-follower", "reexec-isolate-leader")
}

func TestCrashesBesideAKeeper(t *testing.T) {
	machine.SkipUnlessTiming(t)
	runFaults(t, "loopback", true, "crash-node-follower", "crash-node-leader", "crash-node-recovering-any", "crash-node-reexec-any",
		"crash-node-isolated-follower", "crash-node-isolated-leader")
}

// After servers are replaced, added and removed, the cluster still survives the loss of its leader.
func TestMembershipChanges(t *testing.T) {
	machine.SkipUnlessTiming(t)
	runFaults(t, "off", false, "replace", "grow", "shrink", "kill-leader")
}

func TestRollingUpgrade(t *testing.T) {
	machine.SkipUnlessTiming(t)
	var err error
	if programs.Released, err = cluster.LastRelease.Build(programs.Dir); errors.Is(err, cluster.ErrNoHistory) {
		t.Skip(err)
	}
	expect.NoError(t, err)
	runFaults(t, "loopback", false, "upgrade")
}

// A recovery may lose only what the lost servers acknowledged. No child starts until all previous
// leases have expired.
func TestQuorumRecovery(t *testing.T) {
	machine.SkipUnlessTiming(t)
	runFaults(t, "off", false, "recover")
}

func TestDrainsAndDoubleFaults(t *testing.T) {
	machine.SkipUnlessTiming(t)
	runFaults(t, "off", true, "drain-follower", "drain-leader", "kill-both-leader", "pause-without-guardian-follower",
		"isolate-follower-kill-leader")
}
