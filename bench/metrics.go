package main

import "github.com/supnode/supnode/test/jepsen-lite/cluster"

var lastRelease = cluster.LastRelease

// metrics lists all rows in initialization order, so a row must refer only to earlier variables.
var metrics []*metric

func define(goal, name, unit string, t target) *metric {
	m := &metric{goal: goal, name: name, unit: unit, target: t}
	metrics = append(metrics, m)
	return m
}

// Costs without supnode.
var (
	diskSync       = define("limits", "Disk: append 4 KiB and sync", "s", nil)
	commit         = define("limits", "Raft: commit, back to back", "s", nil)
	commitIsolated = define("limits", "Raft: commit, isolated", "s", nil)
	commitRate     = define("limits", "Raft: commits, 1 writer", "/s", nil)
	commitRate64   = define("limits", "Raft: commits, 64 writers", "/s", nil)
	election       = define("limits", "Raft: election", "s", nil)
	fork           = define("limits", "Fork: 1 process", "s", nil)
	fork100        = define("limits", "Fork: 100 processes", "s", nil)
	channelCall    = define("limits", "Channel: round trip", "s", nil)
	tcpCall        = define("limits", "TCP: round trip", "s", nil)
	tcpCast        = define("limits", "TCP: buffered message", "s", nil)
	tlsEcho        = define("limits", "TLS: echo for 1,000 clients, share of a core", "%", nil)
	protoCast      = define("limits", "protoactor-go: local cast", "s", nil)
	protoCast8     = define("limits", "protoactor-go: local cast, 8 senders", "s", nil)
	protoCall64    = define("limits", "protoactor-go: remote call, 64 callers", "s", nil)
)

// Actors.
var (
	crash         = define("restart", "Actor restart, back to back", "s", nil)
	crashIsolated = define("restart", "Actor restart, isolated", "s", nil)

	startRate    = define("start", "Actor starts, 1 caller", "/s", nil)
	startRate1k  = define("start", "Actor starts, 1,000 callers", "/s", nil)
	manifestRate = define("start", "Actor starts, manifest of 10,000", "/s", nil)

	followerKill1k   = define("failover", "Follower killed, 1,000 actors", "s", nil)
	followerKill10k  = define("failover", "Follower killed, 10,000 actors", "s", nil)
	followerKill100k = define("failover", "Follower killed, 100,000 actors", "s", nil)
	leaderKill1k     = define("failover", "Leader killed, 1,000 actors", "s", nil)
	leaderKill10k    = define("failover", "Leader killed, 10,000 actors", "s", ratio(2, "follower", sum(followerKill10k)))
	leaderKill100k   = define("failover", "Leader killed, 100,000 actors", "s", ratio(2, "follower", sum(followerKill100k)))
	followerFreeze   = define("freeze", "Follower frozen, 1,000 actors", "s", leaseWait(0))
	leaderFreeze     = define("freeze", "Leader frozen, 1,000 actors", "s", leaseWait(1))
	duplicates       = define("freeze", "Duplicates after resuming", "", atMost(0))
	leave            = define("leave", "Graceful leave, 1,000 actors", "s", nil)
	leaveDowntime    = define("leave", "Downtime per actor", "s", nil)

	leaderMemory   = define("memory", "Leader memory, 130,000 actors", "MiB", nil)
	followerHeap   = define("memory", "Follower's live heap, 130,000 actors", "MiB", nil)
	followerMemory = define("memory", "Follower memory, 130,000 actors", "MiB", nil)

	serverRestart = define("large", "Server restart after a bulk start", "s", ratio(tolerance, lastRelease.Commit, released))

	localCast    = define("messages", "Local cast", "s", ratio(1, "protoactor", sum(protoCast)))
	localCast8   = define("messages", "Local cast, 8 senders", "s", ratio(1, "protoactor", sum(protoCast8)))
	localCall    = define("messages", "Local call", "s", ratio(2, "channel", sum(channelCall)))
	remoteCall   = define("messages", "Remote call", "s", nil)
	remoteCall64 = define("messages", "Remote call, 64 callers", "s", ratio(0.25, "protoactor", sum(protoCall64)))
	remoteCast   = define("messages", "Remote cast", "s", nil)

	largeAgents       = define("large", "Large cluster: agents", "", nil)
	largeActors       = define("large", "Large cluster: actors", "", nil)
	largeStart        = define("large", "Start all but 10,000 actors", "s", nil)
	largeServerCPU    = define("large", "CPU time of that start, servers", "s", nil)
	largeAgentCPU     = define("large", "CPU time of that start, agents", "s", nil)
	largeIdle         = define("large", "Idle leader, share of one core", "%", nil)
	largeMemory       = define("large", "Leader memory per actor", "KiB", atMost(1.5))
	largeAgentMemory  = define("large", "Agent memory per actor", "KiB", nil)
	largeLoseOne      = define("large", "Failover of one agent", "s", nil)
	largeLoseThird    = define("large", "Failover of a third of the agents", "s", nil)
	largeLeaderLapses = define("large", "Leases lost when the leader is killed", "", atMost(0))
	largeFreezeLapses = define("large", "Leases lost when the leader is frozen", "", atMost(0))
	largeOtherLapses  = define("large", "Leases lost in all other phases", "", atMost(0))
	largeLeaseUsed    = define("large", "Most of a lease used before a renewal", "%", nil)

	overloadRest  = define("overload", "Actors left when a lease was lost", "", atMost(0))
	overloadStart = define("overload", "Start all actors", "s", nil)

	withoutSubscribers = define("subscribers", "Idle leader without subscribers", "%", nil)
	withSubscribers    = define("subscribers", "Idle leader with subscribers", "%", ratio(1.25, "without", sum(withoutSubscribers)))
	unheardEvents      = define("subscribers", "Events that a subscriber has missed", "", atMost(0))
	subscriberLapses   = define("subscribers", "Leases lost, also to a frozen leader", "", atMost(0))

	bulkAllCores  = defineBulk("")
	bulkHalfCores = defineBulk(", half CPU")
)

// The servers under the load generator.
var (
	servers250 = defineServers("250 agents", serverTargets{})
	servers500 = defineServers("500 agents", serverTargets{})
	servers1k  = defineServers("1000 agents", serverTargets{
		idleCPU:    ratio(2.5, "echo", sum(tlsEcho)),
		renewalCPU: ratio(1.2, "250 agents", sum(servers250.renewalCPU)),
		regrant:    ratio(tolerance, lastRelease.Commit, released),
	})
	servers2k    = defineServers("2000 agents", serverTargets{})
	serversN     = defineServers("N agents", serverTargets{})
	serversMixed = defineServers("Mixed", serverTargets{mayLapse: true})
	serversCold  = defineServers("Restarted", serverTargets{mayLapse: true})

	loadedRestart = define("servers", "Restart of a follower with all actors", "s", atMost(3))
)

// Commands, schedules and checkpoints.
var (
	commandManifest = define("commands", "Start 100 commands", "s", nil)
	commandCrash    = define("commands", "Command restart", "s", nil)

	commandRate          = define("commands", "Command starts over HTTP, 1 caller", "/s", nil)
	commandRate32        = define("commands", "Command starts over HTTP, 32 callers", "/s", nil)
	commandFollowerKill  = define("commands", "Follower killed, 100 commands", "s", nil)
	commandLeaderKill    = define("commands", "Leader killed, 100 commands", "s", nil)
	commandLeave         = define("commands", "Graceful leave, 100 commands", "s", nil)
	commandDowntime      = define("commands", "Downtime per command", "s", nil)
	commandFollowerLease = define("commands", "Follower killed, fast_failover off", "s", nil)
	commandLeaderLease   = define("commands", "Leader killed, fast_failover off", "s", nil)
	commandsDisturbed    = define("commands", "Commands restarted on healthy nodes", "", atMost(0))

	emptyCPU        = define("schedules", "Empty cluster: leader's share of one core", "%", nil)
	scheduleCPU     = define("schedules", "10,000 idle schedules: added CPU", "%", atMost(1))
	scheduleEntries = define("schedules", "10,000 idle schedules: added log entries", "", nil)
	scheduleBurst   = define("schedules", "1,000 schedules due: all succeeded", "s", nil)
	scheduleLapses  = define("schedules", "1,000 schedules due: leases lost", "", atMost(0))

	checkpointRate = define("checkpoints", "Checkpoints of 4 KiB", "/s", nil)
	checkpointCPU  = define("checkpoints", "Checkpoints: leader's share of one core", "%", atMost(20))
)

// Bundles.
var (
	largeCopy       = define("bundles", "tar | zstd to 3 directories, 500 MiB", "s", nil)
	smallCopy       = define("bundles", "tar | zstd to 3 directories, 50,000 files", "s", nil)
	largeBundle     = define("bundles", "Deploy a bundle of 500 MiB", "s", ratio(2, "tar", sum(largeCopy)))
	smallBundle     = define("bundles", "Deploy a bundle of 50,000 files", "s", ratio(2, "tar", sum(smallCopy)))
	unchangedBundle = define("bundles", "Apply an unchanged bundle of 50 MiB", "s", atMost(1))
	bundleCLIMemory = define("bundles", "Deploy: added memory of the CLI", "MiB", atMost(64))
	bundleMemory    = define("bundles", "Deploy: added memory of a node", "MiB", atMost(64))
	plainCrash      = define("bundles", "Command restart without a bundle", "s", nil)
	bundleCrash     = define("bundles", "Command restart with a bundle", "s", ratio(tolerance, "without", sum(plainCrash)))
)

// The most computing goroutines for each processor that cost no lease.
var (
	busyServers          = define("goroutines", "Computing goroutines on servers", "", atLeast(16))
	busyServersFrozen    = define("goroutines", "The same while the leader freezes", "", atLeast(16))
	busyAgents           = define("goroutines", "Computing goroutines on agents", "", atLeast(32))
	busyAgentsFrozen     = define("goroutines", "The same on agents while the leader freezes", "", atLeast(32))
	boundedServers       = define("goroutines", "Requests behind a bound on servers", "", atLeast(waitingRequests))
	boundedServersFrozen = define("goroutines", "The same requests while the leader freezes", "", atLeast(waitingRequests))
)

// Recovery after an outage. The time until all replicas serve is a multiple of the time that their own work needs.
var (
	afterPowerCut     = define("recovery", "Slow starts after a power cut", "×", atMost(1.25))
	afterPause        = define("recovery", "Slow starts after a pause of the servers", "×", atMost(1.25))
	afterPartition    = define("recovery", "Slow starts after a partition", "×", atMost(1.25))
	afterGroupRestart = define("recovery", "Slow starts in a group restart", "×", atMost(1.25))
	repeatedStarts    = define("recovery", "Replicas that were started again", "", atMost(0))
	leastHeadroom     = define("recovery", "Least headroom of servers with 50 agents", "×", atMost(1.5))
	headroomRecovery  = define("recovery", "Recovery with that headroom", "s", nil)
)

// The shortest lease.
var (
	shortestLease     = define("short-lease", "Shortest lease_ttl that survives load", "s", atMost(0.5))
	shortFollowerLost = define("short-lease", "Follower lost with it, 100 commands", "s", atMost(1))
	shortLeaderLost   = define("short-lease", "Leader lost with it, 100 commands", "s", atMost(1))
)

// Restarts in place.
var (
	inPlace100 = define("in-place", "Restart in place, 100 commands", "s", atMost(1))
	inPlace2k  = define("in-place", "Restart in place, 2,000 commands", "s", ratio(20, "100 commands", sum(inPlace100)))
)

// The comparison with Nomad.
var (
	nomadRows   = definePeer("Nomad", nil)
	supnodeRows = definePeer("supnode", &nomadRows)
)

type bulkMetrics struct{ start, change, stop, followerKill, leaderKill, disturbed *metric }

func defineBulk(suffix string) bulkMetrics {
	return bulkMetrics{
		define("bulk", "Start 100,000 actors"+suffix, "s", nil),
		define("bulk", "Change 50,000 actors"+suffix, "s", nil),
		define("bulk", "Stop 100,000 actors"+suffix, "s", nil),
		define("bulk", "Kill follower hosting 100,000"+suffix, "s", nil),
		define("bulk", "Kill leader hosting 100,000"+suffix, "s", nil),
		define("bulk", "Disturbances"+suffix, "", atMost(0)),
	}
}
