package main

import "github.com/supnode/supnode/test/jepsen-lite/cluster"

var lastRelease = cluster.Releases[len(cluster.Releases)-1]

// metrics lists all rows in initialization order, so a row must refer only to earlier variables.
var metrics []*metric

func define(goal, name, unit string, t target) *metric {
	m := &metric{goal, name, unit, t}
	metrics = append(metrics, m)
	return m
}

// Costs without supnode.
var (
	diskSync       = define("", "Disk: append 4 KiB and sync", "s", nil)
	commit         = define("", "Raft: commit, back to back", "s", nil)
	commitIsolated = define("", "Raft: commit, isolated", "s", nil)
	commitRate     = define("", "Raft: commits, 1 writer", "/s", nil)
	commitRate64   = define("", "Raft: commits, 64 writers", "/s", nil)
	election       = define("", "Raft: election", "s", nil)
	fork           = define("", "Fork: 1 process", "s", nil)
	fork100        = define("", "Fork: 100 processes", "s", nil)
	channelCall    = define("", "Channel: round trip", "s", nil)
	tcpCall        = define("", "TCP: round trip", "s", nil)
	tcpCast        = define("", "TCP: buffered message", "s", nil)
	protoCast      = define("", "protoactor-go: local cast", "s", nil)
	protoCast8     = define("", "protoactor-go: local cast, 8 senders", "s", nil)
	protoCall64    = define("", "protoactor-go: remote call, 64 callers", "s", nil)
)

// Actors.
var (
	crash         = define("G1", "Actor restart, back to back", "s", ratio(1.2, "commit", sum(commit)))
	crashIsolated = define("G1", "Actor restart, isolated", "s", ratio(1.2, "commit", sum(commitIsolated)))

	startRate    = define("G2", "Actor starts, 1 caller", "/s", ratio(0.45, "1 writer", sum(commitRate)))
	startRate1k  = define("G2", "Actor starts, 1,000 callers", "/s", ratio(2, "64 writers", sum(commitRate64)))
	manifestRate = define("G2", "Actor starts, manifest of 10,000", "/s", ofRelease(3))

	followerKill1k   = define("G3", "Follower killed, 1,000 actors", "s", ofRelease(1))
	followerKill10k  = define("G3", "Follower killed, 10,000 actors", "s", ofRelease(0.5))
	followerKill100k = define("G3", "Follower killed, 100,000 actors", "s", ofRelease(1.0/3))
	leaderKill1k     = define("G4", "Leader killed, 1,000 actors", "s", ratio(2, "G3", sum(followerKill1k)))
	leaderKill10k    = define("G4", "Leader killed, 10,000 actors", "s", ratio(2, "G3", sum(followerKill10k)))
	leaderKill100k   = define("G4", "Leader killed, 100,000 actors", "s", ratio(2, "G3", sum(followerKill100k)))
	followerFreeze   = define("G5", "Follower frozen, 1,000 actors", "s", leaseWait(0))
	leaderFreeze     = define("G5", "Leader frozen, 1,000 actors", "s", leaseWait(1))
	duplicates       = define("G5", "Duplicates after resuming", "", atMost(0))
	leave            = define("G6", "Graceful leave, 1,000 actors", "s", ratio(1.2, "G3", sum(followerKill1k)))
	leaveDowntime    = define("G6", "Downtime per actor", "s", nil)

	leaderMemory   = define("G7", "Leader memory, 130,000 actors", "MiB", ofRelease(0.5))
	followerMemory = define("G7", "Follower memory, 130,000 actors", "MiB", ofRelease(0.5))
	serverRestart  = define("G8", "Server restart after a bulk start", "s", atMost(3))
	quietRestart   = define("G8", "Server restart when idle", "s", atMost(3))

	localCast    = define("G9", "Local cast", "s", ratio(1, "protoactor", sum(protoCast)))
	localCast8   = define("G9", "Local cast, 8 senders", "s", ratio(1, "protoactor", sum(protoCast8)))
	localCall    = define("G9", "Local call", "s", ratio(2, "channel", sum(channelCall)))
	remoteCall   = define("G10", "Remote call", "s", ratio(2, "TCP", sum(tcpCall)))
	remoteCall64 = define("G10", "Remote call, 64 callers", "s", ratio(0.25, "protoactor", sum(protoCall64)))
	remoteCast   = define("G10", "Remote cast", "s", ratio(3, "TCP", sum(tcpCast)))

	largeAgents       = define("G11", "Large cluster: agents", "", nil)
	largeActors       = define("G11", "Large cluster: actors", "", nil)
	largeStart        = define("G11", "Start all but 10,000 actors", "s", nil)
	largeIdle         = define("G11", "Idle leader, share of one core", "%", atMost(20))
	largeMemory       = define("G11", "Leader memory", "MiB", nil)
	largeAgentMemory  = define("G11", "Agent memory per actor", "KiB", nil)
	largeLoseOne      = define("G11", "Failover of one agent", "s", nil)
	largeLoseThird    = define("G11", "Failover of a third of the agents", "s", nil)
	largeLeaderLapses = define("G11", "Leases lost when the leader is killed", "", atMost(0))
	largeFreezeLapses = define("G11", "Leases lost when the leader is frozen", "", atMost(0))
	largeOtherLapses  = define("G11", "Leases lost in all other phases", "", atMost(0))
	largeMargin       = define("G11", "Shortest lease left at a renewal", "s", nil)

	bulkAllCores  = defineBulk("")
	bulkHalfCores = defineBulk(", half CPU")
)

// Commands, schedules and checkpoints.
var (
	commandManifest = define("G14", "Start 100 commands", "s", ratio(1.3, "forks", sum(fork100)))
	commandCrash    = define("G14", "Command restart", "s",
		ratio(1, "fork+2 commits", sum(fork, commitIsolated, commitIsolated)))

	commandRate          = define("", "Command starts over HTTP, 1 caller", "/s", nil)
	commandRate32        = define("", "Command starts over HTTP, 32 callers", "/s", nil)
	commandFollowerKill  = define("", "Follower killed, 100 commands", "s", nil)
	commandLeaderKill    = define("", "Leader killed, 100 commands", "s", nil)
	commandLeave         = define("", "Graceful leave, 100 commands", "s", nil)
	commandDowntime      = define("", "Downtime per command", "s", nil)
	commandFollowerLease = define("", "Follower killed, fast_failover off", "s", nil)
	commandLeaderLease   = define("", "Leader killed, fast_failover off", "s", nil)
	commandsDisturbed    = define("", "Commands restarted on healthy nodes", "", atMost(0))

	emptyCPU        = define("", "Empty cluster: leader's share of one core", "%", nil)
	scheduleCPU     = define("", "10,000 idle schedules: added CPU", "%", atMost(1))
	scheduleEntries = define("", "10,000 idle schedules: added log entries", "", nil)
	scheduleBurst   = define("", "1,000 schedules due: all succeeded", "s", nil)
	scheduleLapses  = define("", "1,000 schedules due: leases lost", "", atMost(0))

	checkpointRate = define("", "Checkpoints of 4 KiB", "/s", nil)
	checkpointCPU  = define("", "Checkpoints: leader's share of one core", "%", atMost(20))
)

// Bundles.
var (
	largeCopy       = define("", "tar | zstd to 3 directories, 500 MiB", "s", nil)
	smallCopy       = define("", "tar | zstd to 3 directories, 50,000 files", "s", nil)
	largeBundle     = define("", "Deploy a bundle of 500 MiB", "s", ratio(2, "tar", sum(largeCopy)))
	smallBundle     = define("", "Deploy a bundle of 50,000 files", "s", ratio(2, "tar", sum(smallCopy)))
	unchangedBundle = define("", "Apply an unchanged bundle of 50 MiB", "s", atMost(1))
	bundleCLIMemory = define("", "Deploy: added memory of the CLI", "MiB", atMost(64))
	bundleMemory    = define("", "Deploy: added memory of a node", "MiB", atMost(64))
)

// The comparison with Nomad.
var (
	nomadRows   = definePeer("Nomad", nil)
	supnodeRows = definePeer("supnode", &nomadRows)
)

type bulkMetrics struct{ start, change, stop, followerKill, leaderKill, disturbed *metric }

func defineBulk(suffix string) bulkMetrics {
	return bulkMetrics{
		define("G13", "Start 100,000 actors"+suffix, "s", nil),
		define("G13", "Change 50,000 actors"+suffix, "s", nil),
		define("G13", "Stop 100,000 actors"+suffix, "s", nil),
		define("G13", "Kill follower hosting 100,000"+suffix, "s", nil),
		define("G13", "Kill leader hosting 100,000"+suffix, "s", nil),
		define("G13", "Disturbances"+suffix, "", atMost(0)),
	}
}
