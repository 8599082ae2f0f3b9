package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/supnode/supnode/internal/host/reload"
	sup "github.com/supnode/supnode/supervisor"
)

// The phases of a failover.
const (
	phaseElection = "election" // from the loss of the known leader until another is known, as this server saw it
	phaseRestart  = "restart"  // from a node's failure being committed until one of its children runs elsewhere
)

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("supnode_"+name, help, labels, nil)
}

var (
	descInfo      = describe("info", "Node name, role and version; always 1.", "node", "role", "version")
	descLeader    = describe("leader", "1 if this node is the leader.")
	descHasLeader = describe("has_leader", "1 when this node knows a leader.")
	descTerm      = describe("raft_term", "Current Raft term.")
	descCommit    = describe("raft_commit_index", "Index of the last committed entry.")
	descApplied   = describe("raft_applied_index", "Index of the last entry applied by this server.")
	descChildren  = describe("children", "Children in this server's replica, by status.", "status")
	descOrphans   = describe("children_orphaned", "Commands given up after replace_after that may still be running.")
	descUnleased  = describe("agent_children_without_lease",
		"Commands with on_disconnect: keep that are running on this node while it has no lease.")
	descMoving      = describe("children_moving", "Children that are stopping in order to move to another node.")
	descToMove      = describe("children_to_move", "Children not yet moving that are on a draining node or selected by a rebalance.")
	descSups        = describe("supervisors", "Supervisors in this server's replica, by status.", "status")
	descNodes       = describe("nodes", "Nodes in this server's replica, by status.", "status")
	descHeldStreams = describe("held_streams",
		"Streams of agents that this server holds until it leads. It is 0 on the leader and below 100 nodes.")
	descLive    = describe("lease_held", "1 if this node holds a lease.")
	descLeft    = describe("lease_remaining_seconds", "Time until this node's lease expires.")
	descMargin  = describe("lease_margin_seconds", "Smallest remaining lease time at any renewal since the process started.")
	descLapses  = describe("lease_lapses_total", "Times this node's lease expired.")
	descCrashes = describe("crashes_total", "Crashes of this node since its keeper started it or it restarted in place.")
	descHere    = describe("agent_children",
		"Children on this node, by phase. Fenced children belong to an expired session.", "phase")
	descReports  = describe("agent_unacknowledged_reports", "Child status reports not yet acknowledged by a leader.")
	descGuardian = describe("guardian_up", "1 if the guardian process is running.")
	descFenced   = describe("guardian_fenced", "1 if the guardian has fenced its commands because the session expired.")
	descCommands = describe("guardian_commands", "Commands managed by the guardian.")
	descLogs     = describe("exec_logs_blocked", "Command logs whose writes are currently blocked.")
	descLost     = describe("exec_log_lost_bytes_total", "Bytes of command output that could not be written to logs.")
	descActors   = describe("actors", "Actors running on this node.")
	descHanging  = describe("actors_hanging",
		"Actors still running a second after they should have exited. They cannot be replaced until they return.")
	descBusy          = describe("messages_refused_total", "Messages to local actors rejected because the mailbox was full.")
	descSent          = describe("messages_sent_total", "Messages sent to actors on other nodes.")
	descReceived      = describe("messages_received_total", "Messages received from other nodes.")
	descLostCasts     = describe("messages_lost_total", "Queued casts that were dropped before reaching a handler.")
	descUnhandled     = describe("messages_unhandled_total", "Casts to local actors that have no handler for the message type.")
	descAlarmFailures = describe("alarm_failures_total", "Failed attempts to deliver the alarms and durable messages of local actors.")
	descCalls         = describe("calls", "Pending calls to other nodes (out) and from other nodes (in).", "direction")
	descOutbox        = describe("messages_queued", "Messages queued for other nodes.")
	descServerUp      = describe("server_up", "1 if the server is reachable from this one and its log is current.", "server")
	descServerSince   = describe("server_since_timestamp_seconds", "Time of the server's last change between up and down.", "server")
	descServerBehind  = describe("server_log_behind", "Log entries the server was missing at its last successful probe.", "server")
	descServerInfo    = describe("server_info", "Raft role and version of the server; always 1.", "server", "role", "version")
	descExpiry        = prometheus.NewDesc(reload.Metric, reload.MetricHelp, []string{reload.MetricLabel}, nil)
	descQueue         = describe("queue_length", "Length of internal queues: leader inputs (inputs), entries to propose (entries), "+
		"uncommitted entries (in_flight), children to place (wanting), entries to apply "+
		"(raft_apply), pending requests (requests), event long polls (watchers).", "queue")
)

// childStates lists the values of the status label.
var childStates = []sup.Status{
	sup.StatusPending, sup.StatusStarting, sup.StatusRunning, sup.StatusStopping, sup.StatusRestarting,
	sup.StatusBackoff, sup.StatusDisconnected, sup.StatusPassive, sup.StatusIdle, sup.StatusExited, sup.StatusStopped,
}

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
