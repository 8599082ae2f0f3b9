package health

// The faults of nodes that can cause an outage. Problems are listed in the order of these declarations.
var (
	PortClosed = declare(Kind{
		Name: "port_closed", Severity: Warning, Cause: true, Title: "Server NODE accepts no new connections",
		Meaning: "A server is running, but its node port [accepts no new connections](../operating/sizing.md#what-can-go-wrong).",
		Remedy:  "open the node port in the firewall of NODE",
	})
	CannotDial = declare(Kind{
		Name: "cannot_dial", Severity: Warning, Cause: true, Title: "Server NODE cannot open new connections",
		Meaning: "A server is running, but [cannot connect to the other servers](../operating/sizing.md#what-can-go-wrong).",
		Remedy:  "check the outgoing firewall rules, the open files and the connection tracking table of NODE",
	})
	LinkBlocked = declare(Kind{
		Name: "link_blocked", Severity: Warning, Cause: true, Title: "A link to server NODE passes no new connections",
		Meaning: "One server [cannot connect to another](../operating/sizing.md#what-can-go-wrong), and either can be the cause.",
		Remedy:  "check the firewalls of both servers",
	})
	NodeDown = declare(Kind{
		Name: "node_down", Severity: Warning, Cause: true, Title: "Node NODE is down",
		Meaning: "A node has lost its lease.",
		Remedy:  "start the node again, or replace or remove it", OwnRemedy: true,
		Alerts: []string{"SupnodeNodeLost", "SupnodeNodeCutOff"},
	})
	ServerDown = declare(Kind{
		Name: "server_down", Severity: Warning, Cause: true, Title: "Server NODE is unavailable",
		Meaning: "A server has left, or has not kept up with the leader for ten seconds.",
		Remedy:  "start or repair the server, because the cluster tolerates fewer failures without it", OwnRemedy: true,
		Alerts: []string{"SupnodeServerBehind"},
	})
	AgentsOff = declare(Kind{
		Name: "agents_off", Severity: Warning, Cause: true, Title: "Agents are off",
		Meaning: "Agents that were not drained have been stopped for a minute. They make one problem. An agent stops counting " +
			"when a new one joins in its place, or after a day.",
		Remedy: "start supnode again, or run `supnode nodes rm NAME` for a host that is gone for good",
	})
	Unreachable = declare(Kind{
		Name: "unreachable", Severity: Warning, Cause: true, Title: "Node NODE does not answer",
		Meaning: "A node has a lease, but does not answer at its advertised address.",
		Remedy:  "check `rpc.advertise` and the firewalls", OwnRemedy: true,
	})
	DiskFull = declare(Kind{
		Name: "disk_full", Severity: Critical, Title: "The disk of NODE is full",
		Meaning: "The disk of `data_dir` has less than an eighth of its [reserve](../operating/recovery.md#free-disk-space), or a server cannot write its log.",
		Remedy:  "free some space", OwnRemedy: true,
	})
	DiskStalled = declare(Kind{
		Name: "disk_stalled", Severity: Critical, Title: "The disk of NODE has stalled",
		Meaning: "A server's write to its Raft log has been pending for five seconds.",
		Remedy:  "check the disk and its load",
		Alerts:  []string{"SupnodeDiskStalled"},
	})
	RaftLogMissing = declare(Kind{
		Name: "raft_log_missing", Severity: Critical, Title: "The Raft log of NODE was removed",
		Meaning: "A server's Raft log was deleted while it was in use.",
		Remedy:  "copy the open file back before the process exits", OwnRemedy: true,
	})
	NoLeader = declare(Kind{
		Name: "no_leader", Severity: Critical, Title: "NODE cannot reach a leader",
		Meaning: "The node cannot reach a leader, so it does not know which children are ready.",
		Remedy:  "start the missing servers or check the network",
		Alerts:  []string{"SupnodeNoLeader"},
	})
	ReplicasDiverged = declare(Kind{
		Name: "replicas_diverged", Severity: Critical, Title: "The state of NODE differs from another server's",
		Meaning: "The servers' [replicated states](../operating/recovery.md#repair-damaged-data) differ.",
		Remedy:  "replace the server that differs from the majority",
		Alerts:  []string{"SupnodeReplicasDiverged"},
	})
	SnapshotInvalid = declare(Kind{
		Name: "snapshot_invalid", Severity: Critical, Title: "NODE cannot take a valid snapshot",
		Meaning: "A server's last snapshot would not load, so its Raft log keeps growing.",
		Remedy:  `see "Repair damaged data" in docs/operating/recovery.md`,
		Alerts:  []string{"SupnodeSnapshotInvalid"},
	})
	ApplyPanics = declare(Kind{
		Name: "apply_panics", Severity: Critical, Title: "A log entry crashes the server of NODE",
		Meaning: "Applying the same log entry has crashed a node twice, so it runs without its server.",
		Remedy:  "replace the server, or if all fail at that entry, stop them and run `supnode raft recover`", OwnRemedy: true,
	})
	SecretsKey = declare(Kind{
		Name: "secrets_key", Severity: Critical, Title: "NODE lacks a key for secrets",
		Meaning: "A server lacks the key of a secret, so the children that need it may be unable to restart.",
		Remedy:  "copy `secrets.key_file` from another server", OwnRemedy: true,
	})
	ProxyDown = declare(Kind{
		Name: "proxy_down", Severity: Critical, Title: "The proxy of NODE is down",
		Meaning: "A node's proxy keeps failing, so the node serves no ports or routes.",
		Remedy:  "see the log of NODE",
	})
	Port = declare(Kind{
		Name: "port", Severity: Critical, Title: "NODE cannot listen on a port",
		Meaning: "A node cannot listen on a published port, or on its address for routes.",
		Remedy:  "free the address or choose another",
	})
)

// Outages, from the data to the visitors.
var (
	Volume = declare(Kind{
		Name: "volume", Severity: Critical, Title: "Volume SUBJECT is unavailable",
		Meaning: "The children that have a [volume](../guides/volumes.md) cannot start, because its copy is missing, its node is " +
			"down or it has several copies.",
		Remedy: "bring back its node, choose a copy or restore a backup", OwnRemedy: true,
	})
	Disconnected = declare(Kind{
		Name: "disconnected", Severity: Critical, Title: "SUBJECT is disconnected",
		Meaning: "No replica of a child is ready, but one with [`on_disconnect: keep`](../operating/outages.md) may still run on a node that is" +
			" down.",
		Remedy: "bring back the node, or release it once its commands are dead", OwnRemedy: true,
		Alerts: []string{"SupnodeChildrenDisconnected"},
	})
	ServiceDown = declare(Kind{
		Name: "service_down", Severity: Critical, Title: "SUBJECT is down",
		Meaning: "No replica of a child is ready, or a supervisor has stopped after too many restarts. A planned restart gets 10 " +
			"seconds. Jobs, stopped children and first starts do not count.",
		Remedy: "see `supnode ps APP` and `supnode logs APP`", OwnRemedy: true,
	})
	PortFailing = declare(Kind{
		Name: "port_failing", Severity: Critical, Title: "Port SUBJECT is failing",
		Meaning: "Connections to a published port reach none of its replicas, by the same rule as for a route.",
		Remedy:  "check that the replicas listen on their port",
		Alerts:  []string{"SupnodePortFailing"},
	})
	RouteFailing = declare(Kind{
		Name: "route_failing", Severity: Critical, Title: "Route SUBJECT is failing",
		Meaning: "A quarter of the [requests of a route](../guides/logs.md#find-out-why-requests-fail), summed over all nodes, have been failing for " +
			"15 seconds, and at least ten have failed.",
		Remedy: "see `supnode logs APP --access`",
		Alerts: []string{"SupnodeRouteFailing"},
	})
	JobBlocked = declare(Kind{
		Name: "job_blocked", Severity: Critical, Title: "Job SUBJECT is blocked",
		Meaning: "A [schedule](../guides/schedules.md) cannot begin runs.",
		Remedy:  "correct the clocks, or install the time zone", OwnRemedy: true,
		Alerts: []string{"SupnodeSchedulesBlocked"},
	})
)

// Warnings about nodes.
var (
	DiskCorrupt = declare(Kind{
		Name: "disk_corrupt", Severity: Warning, Title: "The disk of NODE has damaged data",
		Meaning: "A server has found damaged Raft data within the last hour.",
		Remedy:  "check or replace the disk",
		Alerts:  []string{"SupnodeDiskCorruption"},
	})
	DiskLow = declare(Kind{
		Name: "disk_low", Severity: Warning, Title: "A disk of NODE is nearly full",
		Meaning: "A disk has reached its reserve, so it takes no new bundles or images.",
		Remedy:  "free some space", OwnRemedy: true,
	})
	MemoryLow = declare(Kind{
		Name: "memory_low", Severity: Warning, Title: "NODE is short of memory",
		Meaning: "For a minute, the commands of a node have used part of [its reserve](../operating/sizing.md#small-hosts).",
		Remedy:  "move a child to another node, or add memory", OwnRemedy: true,
	})
	Network = declare(Kind{
		Name: "network", Severity: Warning, Title: "NODE reaches the servers too slowly",
		Meaning: "Round trips to the servers are [too slow](../operating/sizing.md#choose-a-lease) for the lease, because of the network or a busy host.",
		Remedy:  "raise `lease_ttl`", OwnRemedy: true,
	})
	LeaseLapses = declare(Kind{
		Name: "lease_lapses", Severity: Warning, Title: "NODE keeps losing its lease",
		Meaning: "A node has lost its lease twice within 15 minutes, not counting changes of the leader unless the node was late. The warning names a cause if the node has measured one.",
		Remedy:  "relieve [the host](../operating/sizing.md#small-hosts), or raise `lease_ttl`", OwnRemedy: true,
	})
	Clocks = declare(Kind{
		Name: "clocks", Severity: Warning, Title: "The clocks of the servers disagree",
		Meaning: "No majority of the servers agrees on the time, which schedules and alarms need.",
		Remedy:  "check the time synchronization of the servers", OwnRemedy: true,
	})
	ClockSkew = declare(Kind{
		Name: "clock_skew", Severity: Warning, Title: "The clock of NODE is wrong",
		Meaning: "For a minute, a server's clock has differed by over a minute from the time on which the majority agrees.",
		Remedy:  "check the time synchronization of NODE, which judges tokens and certificates by its own clock",
	})
	ContainerNetwork = declare(Kind{
		Name: "container_network", Severity: Warning, Title: "Containers on NODE cannot reach other hosts",
		Meaning: "A node's containers [cannot reach other hosts](../guides/names.md#what-can-go-wrong).",
		Remedy:  "repair the host's firewall rules", OwnRemedy: true,
	})
	SingleServer = declare(Kind{
		Name: "single_server", Severity: Warning, Title: "The cluster has too few servers",
		Meaning: "A cluster of three or more hosts has only [one or two servers](../operating/hosts.md#add-hosts), so the loss of a single server stops it.",
		Remedy:  "make three hosts servers with `supnode init --ssh --server NAME=ADDR…`",
	})
	Memory = declare(Kind{
		Name: "memory", Severity: Warning, Title: "Too much memory is reserved",
		Meaning: "The reservations exceed a node's memory, or would not fit on the other nodes if the largest were lost.",
		Remedy:  "add a node, or lower `reserve.memory`",
	})
	TaskFailing = declare(Kind{
		Name: "task_failing", Severity: Warning, Title: "NODE cannot SUBJECT",
		Meaning: "A background task has failed and has not succeeded in the 15 seconds since. Examples are starting a supervisor " +
			"of the config file, reloading a file and deleting unused data.",
		Remedy: "see the log of NODE",
	})
	Bundle = declare(Kind{
		Name: "bundle", Severity: Warning, Title: "NODE lacks a bundle",
		Meaning: "A node cannot unpack a bundle, or cannot replace a missing or damaged archive.",
		Remedy:  "repair the node's disk, or upload the bundle again", OwnRemedy: true,
	})
	Image = declare(Kind{
		Name: "image", Severity: Warning, Title: "NODE cannot pull an image",
		Meaning: "A node's pull of an image has failed, or has stalled for a minute.",
		Remedy:  "check the registry and the credentials", OwnRemedy: true,
	})
	LogsLost = declare(Kind{
		Name: "logs_lost", Severity: Warning, Title: "NODE cannot write logs",
		Meaning: "A node drops the output of commands.",
		Remedy:  "free some space, or repair the path",
		Alerts:  []string{"SupnodeLogsAreLost"},
	})
	ProxyFailed = declare(Kind{
		Name: "proxy_failed", Severity: Warning, Title: "The proxy of NODE was replaced",
		Meaning: "A node's proxy was replaced within the last ten minutes, which reset its connections.",
		Remedy:  "see the log of NODE",
	})
	ConnectionLimit = declare(Kind{
		Name: "connection_limit", Severity: Warning, Title: "NODE has reached its limit of connections",
		Meaning: "A node's proxy has reached its [limit of connections](limits.md) within the last five minutes.",
		Remedy:  "raise the limit of open files, or add nodes", OwnRemedy: true,
	})
	Certificate = declare(Kind{
		Name: "certificate", Severity: Warning, Title: "A certificate of NODE expires",
		Meaning: "A node's certificate, its admin certificate or its CA expires within 30 days. This becomes critical in the last " +
			"seven days. A certificate that lasts at most 90 days is critical only once it has expired.",
		Remedy:    "renew [the certificates](../operating/certificates.md#renew-the-certificates) with `supnode init --ssh`, or with the tool that issued them",
		OwnRemedy: true,
		Alerts:    []string{"SupnodeCertificateExpires"},
	})
	TLSReload = declare(Kind{
		Name: "tls_reload", Severity: Warning, Title: "NODE has rejected its TLS files",
		Meaning: "A node has rejected its changed `rpc.tls` or `admin.tls` files, and still uses the previous ones.",
		Remedy:  "correct the files",
	})
	FilesDiffer = declare(Kind{
		Name: "files_differ", Severity: Warning, Title: "The files of NODE differ from the leader's",
		Meaning: "A node's CA file differs from the leader's, or its tokens file does while the cluster does not [store its " +
			"tokens](../operating/security.md#give-someone-access).",
		Remedy: "copy the same file to every host", OwnRemedy: true,
	})
	NodeCrashed = declare(Kind{
		Name: "node_crashed", Severity: Warning, Title: "Node NODE has crashed",
		Meaning: "A node's process has crashed within the last hour, and was started again.",
		Remedy:  "read the trace, and report a panic in supnode as a bug",
	})
	Keeper = declare(Kind{
		Name: "keeper", Severity: Warning, Title: "The commands of NODE would not survive a crash",
		Meaning: "A node could not give its keeper a record, for example because it had too many open files.",
		Remedy:  "run `supnode nodes restart NODE`, which restarts no command",
	})
	Guardian = declare(Kind{
		Name: "guardian", Severity: Warning, Title: "The guardian of NODE is outdated or has exited",
		Meaning: "The guardian is not running, or has kept an earlier release across a [restart in place](../operating/hosts.md#change-a-nodes-configuration).",
		Remedy: "after an upgrade, the next reboot is [usually soon enough](../operating/upgrading.md#when-guardians-need-a-restart). " +
			"If the guardian has exited and does not return, restart the node's service", OwnRemedy: true,
	})
	SharedTemp = declare(Kind{
		Name: "shared_temp", Severity: Warning, Title: "The apps on NODE share temporary directories",
		Meaning: "A node cannot give each app [its own `/tmp`](../guides/exec.md#run-as-another-user).",
		Remedy:  "let the node mount, with CAP_SYS_ADMIN, and keep `exec.uploads` and `exec.volumes` out of temporary directories",
	})
	Notification = declare(Kind{
		Name: "notification", Severity: Warning, Title: "NODE cannot send notifications",
		Meaning: "A server cannot post to the [webhook](../operating/monitoring.md#get-notified), or cannot request the heartbeat URL.",
		Remedy:  "check the receiver, or run `supnode notify set` again",
	})
)

// Warnings about workloads.
var (
	ChildHanging = declare(Kind{
		Name: "child_hanging", Severity: Warning, Title: "SUBJECT is hanging",
		Meaning: "A Go behavior was stopped but has not returned, so it cannot be replaced.",
		Remedy:  "restart supnode on NODE if it does not return",
		Alerts:  []string{"SupnodeChildHangs"},
	})
	CrashLoop = declare(Kind{
		Name: "crash_loop", Severity: Warning, Title: "SUBJECT is crashing",
		Meaning: "A child has crashed three times within ten minutes, and has not stayed up since.",
		Remedy:  "see `supnode logs SUBJECT`",
		Alerts:  []string{"SupnodeCrashLoop"},
	})
	Degraded = declare(Kind{
		Name: "degraded", Severity: Warning, Title: "SUBJECT is degraded",
		Meaning: "Some replicas of a child are ready, but another has crashed, fails its probe, has no node or is disconnected.",
		Remedy:  "see `supnode ps APP`", OwnRemedy: true,
		Alerts: []string{"SupnodeSupervisorDegraded"},
	})
	SlowStart = declare(Kind{
		Name: "slow_start", Severity: Warning, Title: "SUBJECT is slow to start",
		Meaning: "A command has been [starting](../guides/health.md) for 30 seconds or more.",
		Remedy:  "see `supnode logs SUBJECT`, then wait or end the start", OwnRemedy: true,
	})
	Rollout = declare(Kind{
		Name: "rollout", Severity: Warning, Title: "The rollout of SUBJECT is incomplete",
		Meaning: "A rollout cannot continue, or the last apply of an app has failed or was cancelled.",
		Remedy:  "bring back the node for which it waits, apply a manifest or roll back", OwnRemedy: true,
	})
	NoBackend = declare(Kind{
		Name: "no_backend", Severity: Warning, Title: "The SUBJECT has no backend",
		Meaning: "The children behind a route or a published port are stopped or scaled to zero.",
		Remedy:  "start the children or scale them up", OwnRemedy: true,
	})
	RouteFailed = declare(Kind{
		Name: "route_failed", Severity: Warning, Title: "Route SUBJECT may still be failing",
		Meaning: "The last ten or more [requests of a route](../guides/logs.md#find-out-why-requests-fail) all failed, and it has had none since. " +
			"The warning ends when a request succeeds, when a replica is replaced, or after a day.",
		Remedy: "send it a request, and see `supnode logs APP --access`",
	})
	RouteCertificate = declare(Kind{
		Name: "route_certificate", Severity: Warning, Title: "The certificate for SUBJECT needs attention",
		Meaning: "The certificate of a route is missing, has expired or was not renewed, or is in a secret and expires within 30 " +
			"days. Also reported for a server that names another ACME authority than the leader.",
		Remedy: "check the host's DNS records, or replace the secret", OwnRemedy: true,
	})
	JobWaiting = declare(Kind{
		Name: "job_waiting", Severity: Warning, Title: "Job SUBJECT is waiting",
		Meaning: "No node can take the current run of a scheduled job.",
		Remedy:  "start a node that can run it",
		Alerts:  []string{"SupnodeJobWaiting"},
	})
	JobFailed = declare(Kind{
		Name: "job_failed", Severity: Warning, Title: "Job SUBJECT has failed",
		Meaning: "The last run of a scheduled job failed, timed out, was lost or missed its deadline.",
		Remedy:  "see `supnode schedules history SUBJECT`",
		Alerts:  []string{"SupnodeJobFailed"},
	})
	JobOverdue = declare(Kind{
		Name: "job_overdue", Severity: Warning, Title: "Job SUBJECT is overdue",
		Meaning: "A scheduled time was not followed by a success within the job's `timeout`, or an hour.",
		Remedy:  "see `supnode schedules history SUBJECT`",
		Alerts:  []string{"SupnodeJobOverdue"},
	})
	HandlerStuck = declare(Kind{
		Name: "handler_stuck", Severity: Warning, Title: "A handler on NODE is stuck",
		Meaning: "One [handler of an actor](../guides/go-api.md#what-can-go-wrong) has run for at least 30 seconds.",
		Remedy:  "restart the actor", OwnRemedy: true,
	})
	CheckpointQuota = declare(Kind{
		Name: "checkpoint_quota", Severity: Warning, Title: "The checkpoints of SUBJECT are nearly full",
		Meaning: "The [checkpoints](../guides/durable-actors.md#rules) of an actor or of a supervisor use 80% " +
			"of their limit.",
		Remedy: "keep less state", OwnRemedy: true,
	})
	HandlerPanicked = declare(Kind{
		Name: "handler_panicked", Severity: Warning, Title: "A handler on NODE has panicked",
		Meaning: "The handler of an [entity](../guides/durable-actors.md#transactions) has panicked in the last ten minutes.",
		Remedy:  "read the stack in the node's log", OwnRemedy: true,
	})
	IdempotencyKeys = declare(Kind{
		Name: "idempotency_keys", Severity: Warning, Title: "The idempotency keys are nearly used up",
		Meaning: "The [idempotency keys](../guides/go-api.md#retry-after-an-unknown-outcome) of the last 24 hours use 80% " +
			"of their limit.",
		Remedy: "send fewer messages with a key", OwnRemedy: true,
	})
	RetainedKeys = declare(Kind{
		Name: "retained_keys", Severity: Warning, Title: "Too much saved state is retained",
		Meaning: "The [state of stopped supervisors and removed children](../guides/durable-actors.md#rules), which is never " +
			"evicted, exceeds `retained_bytes` or belongs to more than 1,000 stopped supervisors.",
		Remedy: "delete what you no longer need with `supnode rm`, or raise `retained_bytes`", OwnRemedy: true,
	})
	UnreadableState = declare(Kind{
		Name: "unreadable_state", Severity: Warning, Title: "The program on SUBJECT cannot read saved state",
		Meaning: "A node has [refused the checkpoint or the arguments](../guides/durable-actors.md#change-the-state-type) of an actor, " +
			"which now depends on the nodes that started earlier. It will stop when the last of them gets the same program.",
		Remedy: "stop the release, and run the previous or a corrected program on SUBJECT; its log has the reason",
	})
	Alarm = declare(Kind{
		Name: "alarm", Severity: Warning, Title: "An alarm or message of SUBJECT is failing",
		Meaning: "An alarm or a durable message of an actor has failed three times, or a message has waited 10 s for a recipient " +
			"that is unavailable.",
		Remedy: "see `supnode children alarms list SUBJECT --failing`",
	})
)

// The problems of backups.
var (
	BackupDamaged = declare(Kind{
		Name: "backup_damaged", Severity: Critical, Title: "The backup repository is damaged",
		Meaning: "The daily check has found that the [repository](../guides/backups.md#what-can-go-wrong) lacks data.",
		Remedy:  "repair the storage, remove the broken snapshots with `restic forget`, and run `supnode backups run prune`",
	})
	BackupOverdue = declare(Kind{
		Name: "backup_overdue", Severity: Critical, Title: "The backup of SUBJECT is overdue",
		Meaning: "No [backup](../guides/backups.md#what-can-go-wrong) of a volume or of the state has succeeded for too long.",
		Remedy:  "try `supnode backups run`", OwnRemedy: true,
	})
	BackupFailed = declare(Kind{
		Name: "backup_failed", Severity: Warning, Title: "The backup of SUBJECT has failed",
		Meaning: "The last backup of a volume or of the state failed.",
		Remedy:  "see `supnode backups list`", OwnRemedy: true,
	})
	BackupMissing = declare(Kind{
		Name: "backup_missing", Severity: Warning, Title: "There is no backup of SUBJECT",
		Meaning: "A volume has no backup, or a recovery has suspended backups.",
		Remedy:  "run `supnode backups setup`", OwnRemedy: true,
	})
	BackupPrune = declare(Kind{
		Name: "backup_prune", Severity: Warning, Title: "Old backups cannot be deleted",
		Meaning: "Old backups could not be deleted.",
		Remedy:  "see `supnode backups list`, then run `supnode backups run prune`", OwnRemedy: true,
	})
)
