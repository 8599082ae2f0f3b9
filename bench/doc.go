// Command bench measures supnode with real processes, a real disk and loopback networking. The same
// run measures Nomad, the last release and the cost of Raft, TCP and fork alone, so that targets are ratios.
//
//	go run ./bench
//	go run ./bench -goals 'start|failover' -o json
//
// README.md has the results. metrics.go lists the measurements and their targets.
//
// # Goals
//
// The benchmark runs real processes on loopback, with their data in TMPDIR. It waits until no tests of
// this repository are running. The goals apps, nomad-silence, short-lease, large, overload, subscribers,
// goroutines, servers-n, servers-mixed, servers-cold, servers-restart and recovery run only on
// request. large needs about 16 GiB of memory and 10,000 open files; -agents and -actors make it
// smaller.
//
// Absolute times depend on the machine, so most targets are ratios to Nomad, or to Raft, TCP or fork
// alone, measured in the same run. The benchmark also builds the last release from the git history,
// alternates between the two versions, and marks a row with ! if it is more than a tenth worse;
// -release=false skips that. A missed target does not change the exit status.
//
// Clusters have three servers, and only those of the servers goals use TLS. Children record their own
// start times from CLOCK_MONOTONIC: actors in a memory-mapped file, and commands in a journal. A
// failover ends when the last affected child has started. Each round with actors uses a new cluster.
// -goals also accepts the codes in parentheses.
//
//   - restart (G1): From a crash on a follower to the next init. Isolated crashes are up to 40 ms
//     apart.
//   - start (G2): Requests in the leader's process, until the children run and that is committed.
//   - failover (G3, G4): SIGKILL of a server that runs a third of the actors.
//   - freeze (G5): SIGSTOP of a server, then SIGCONT and two seconds of messages to detect duplicates.
//   - leave (G6): SIGTERM of a follower. Downtime is from a child's stop to its next start.
//   - memory (G7): Resident memory just after the start of 130,000 actors, against the live heap.
//   - messages (G9, G10): Time per message, in rounds of 100 ms that alternate with the reference.
//   - bulk (G13): Lost leases, extra elections and restarts among 30 children while 100,000 others
//     change.
//   - commands (G14): A manifest of 100 commands and SIGKILL of one, alternating with plain forks.
//     Starts over HTTP, and failover with and without fast_failover.
//   - checkpoints: 10,000 actors each save 4 KiB every 10 s.
//   - schedules: The leader before and after adding idle schedules; 1,000 commands due at once.
//   - bundles: "supnode apply" of a new bundle, until all three nodes have unpacked it, against tar
//     and zstd, which must be installed. Restarts of a killed command with and without a bundle.
//   - in-place: The longest time in which a follower does not answer /readyz with 200 during "supnode
//     nodes restart".
//   - apps: The CPU time of the CLI and all nodes for each command that concerns one app, as the mean of 20 runs
//     and without the idle load. The cluster has 3 apps, and then 300 with 3,000 commands and 1,000 secrets.
//     Each app has a route to busybox httpd, which must be installed. A deploy still costs more among
//     many apps, because each node hashes and indexes all routes after every change.
//   - short-lease: The first lease_ttl from 500 ms up that loses no lease under load, described below.
//   - servers: The servers under load. servers-250, servers-500, servers-1000 and servers-2000 select
//     one size, and servers-n takes it from -agents.
//   - servers-mixed: The servers of each version with 1,000 agents of the other.
//   - servers-cold: SIGKILL of the leader of 1,000 agents, just after both followers have restarted.
//   - servers-restart: The restart of a follower with a million actors on 1,000 generated agents.
//   - large (G8, G11): The large cluster.
//   - subscribers: The idle leader of the large cluster before and after all agents follow the events.
//     Each must then hear of the children that start before and after the leader freezes.
//   - goroutines: The most computing goroutines for each processor, in powers of two, with which a
//     lease of 10 s lasts for 20 s. They hold a processor in a raw system call, so that two cores can
//     imitate several hosts.
//   - recovery: The recovery after an outage. recovery-starts and recovery-headroom select its parts.
//   - overload: Only the start of the large cluster, until a lease is lost. Run it in a cgroup with a
//     CPU quota.
//
// failover is fast because a refused connection on loopback proves that the process is dead, which
// also starts the election at once. A lost host behaves like freeze. Nodes that run commands wait
// another 100 ms after the refusal.
//
// The Raft reference is three processes of hashicorp/raft with supnode's settings, an empty state
// machine and 256-byte entries. The TCP reference sends 16-byte messages, through a 64 KiB buffer for
// casts. The protoactor-go rows are omitted if its module cannot be downloaded.
//
// # Comparisons
//
// The goal nomad runs 30 commands on three supnode servers and, if nomad is in PATH, on three Nomad
// agents that are both servers and clients. Nomad uses raw_exec, its default heartbeats and no restart
// delay. It listens on loopback, runs as nobody instead of root, and has its cloud fingerprints,
// Consul and update checks turned off. supnode runs with "fast_failover: off", so that both detect a
// lost node by timeout.
//
// The goals silence (supnode) and nomad-silence stop a follower's process, but not its commands, at a
// random moment. The silence is tolerated until one of those commands is killed or the node is
// declared down. Each figure is the worst of several clusters.
//
// # Servers under load
//
// A load generator simulates the agents in one process. Each has the real state machine, the real
// search for the leader and its own TLS connections, but its children are only counted. The leader is
// pinned to one core, and the followers to the other. The generator uses both, except while the leader
// is idle, and its agents share the result of a refused dial. The benchmark measures the idle leader
// for 10 s, starts 10,000 children, freezes the leader, waits for the agents to reconnect, and kills
// the successor. During a failover, both followers share the leader's core. The reference is a bare
// TLS echo at the rate of the renewals.
//
// The generator records how late its own timers fire. Lag cannot save a lease, so a met target always
// counts. A missed one is void if the lag exceeds 50 ms at the 99th percentile.
//
// Each follower holds a stream for every agent, which takes a third of its memory. Without those
// streams, every agent needs a TLS handshake in a failover, and leases can end. That happens if the
// leader is killed just after both followers have restarted.
//
// # The large cluster
//
// Ten processes simulate 1,000 hosts. Each agent is a complete node with its own port, connections,
// data directory and lease. One hundred replica sets place a million idle actors on the agents at
// random, about 1,000 on each. The benchmark kills the leader while the last set starts, restarts it,
// waits 70 s, measures the idle leader, freezes the leader, kills one agent and kills 333 more.
//
// Servers and agents compete for the same two cores, so this goal tests whole nodes, and its times
// follow the machine's speed. On a slower machine, add "-ttl 6s". The 111 agents of a process share
// one thread and one garbage collector, and a collection can outlast the default lease while both
// cores are busy. Placement is random because with round_robin all agents grow their hash tables at
// the same moment, which stalls the shared processes.
//
// # Recovery and the short lease
//
// Three servers with TLS have 22 % of one core each, and run 48 replicas that compute for 0.8 s before
// they listen. Their own work therefore takes 58 s. The table gives the time from the end of an outage
// until all replicas serve, as a multiple of that. The wait ends at 2.5.
//
// For the last rows, 50 agents run 100 idle replicas, and the servers pause for 5 s. Headroom is the
// CPU quota of each server over the need of the idle leader. The benchmark tries 1.5, 2, 3, 4 and 8,
// and the replicas must return within 75 s and stay up.
//
// Three servers run 30 commands for ten minutes, while a busy loop occupies each core and another
// rewrites and syncs 4 MiB of a file. The benchmark begins with "lease_ttl: 500ms", the shortest that
// is allowed, and raises it until no lease is lost. It then stops the load and kills followers and
// leaders with "fast_failover: off", five times each. The target is that 100 commands run again within
// 1 s, and that none restarts on a healthy node.
//
// # Why targets are missed
//
//   - A restart, against Nomad: It takes a fork and two commits.
//   - Idle CPU time, against Nomad: About half goes to waking up, in Go's scheduler and monitor
//     thread. supnode's loops share ten wake-ups a second, but hashicorp/raft adds 20, because it
//     starts a random timer before each heartbeat.
//   - The CPU time of the first deploy, against Podman: All three nodes pull the database's image,
//     which plain Podman pulls once.
//   - Routes over HTTP, and those from another node, against Caddy: Both use net/http, and a request
//     from another node passes a second proxy.
//   - Throughput between nodes, against HAProxy, in some runs: All connections share one
//     multiplexed stream, whose data is copied once more on each side.
//   - New connections to a name between nodes, and in some runs on one node, against HAProxy: The
//     proxy holds the client's SYN in a netfilter queue until it has connected to the sibling, so that
//     a closed port is refused. The two handshakes therefore run one after the other. Between nodes,
//     there is one more round trip.
//   - Recovery after an outage: Each node's own work shares its host's quota. The leader uses about
//     4.3 % of a core, but the target leaves only 3.7 %. Readiness probes every 250 ms cause about a
//     third of its work; the rest is Raft, the sampling of waits and Go's scheduler.
//   - The least headroom, in some runs: With 1.5, the recovery takes about as long as the benchmark waits.
//   - Checkpoints, in some runs: The target is a share of a core, which depends on the machine's speed.
//   - The restart of a follower with a million actors, in some runs: It loads a gigabyte of state, on
//     cores that it shares with the whole cluster.
//   - The leader's memory per actor: Resident memory includes the heap that Go keeps between
//     collections.
//   - Local casts, against protoactor-go, in some runs: The two differ by less than the runs do.
//   - Local calls, against a channel: A call also waits for its context, in a select that costs about
//     0.3 round trips of a channel. It reads the clock once for its deadline and twice for the lease.
//   - Remote calls with 64 callers, against protoactor-go: Each message is encoded, decoded and passed
//     through a mailbox, on the two cores that both nodes share.
//   - Entities in a node, against etcd: A commit waits for two syncs of bbolt on the leader, and then for
//     two on a follower. etcd syncs once, on all members at the same time. 64 callers are too few to
//     share that cost.
//   - Entities through a client: Each call is an HTTP/1.1 request, which takes more than half of the
//     CPU time, with a flat profile. etcd's callers share one connection.
//
// # Other benchmarks
//
// "go run ./bench/entities" compares a durable counter with etcd, which must be in PATH.
//
// Run these with "go test -tags integration PACKAGE -run '^$' -bench NAME".
//
//   - "./supnodetest ClientCall". Measurement: A Go client's call to an actor, against a plain HTTP
//     round trip. The API also validates, decodes and delivers the call. Target: At most 2×.
//   - "./supnodetest 'Messages$'". Measurement: Durable messages of 1,000 senders, against plain
//     checkpoints; use "-benchtime 1x -messages.senders=100000". Target: At least 0.4×.
//   - "./node/internal/guardian Restart". Measurement: A restart beside 2,000 commands, against one
//     beside 20. Target: At most 1.2×.
//   - "./node/internal/guardian Snapshot1000". Measurement: CPU time to read the resource use of 1,000
//     commands.
//   - "./test/e2e/containers Start". Measurement: A container's start, against "podman run"; needs
//     root and Podman.
//   - "./test/e2e BackupAndRestore". Measurement: A backup and a restore of 2 GiB, against tar and
//     restic alone; use "-benchtime 1x". Target: At most 1.5×.
//   - "./test/e2e MoveVolume". Measurement: A move of 10,000 files of 4 KiB, against two tar processes
//     and sync.
//   - "./bench/ondemand .". Measurement: On-demand actors with 100,000 keys, of which 1,000 are
//     active: the heap per passive key, the rate of creation and the time of an activating call.
package main
