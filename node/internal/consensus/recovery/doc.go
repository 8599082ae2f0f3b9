// Package recovery handles the effects of `supnode raft recover` on running nodes: it checks the
// first start of the recovered server, moves agents to the new cluster and stops servers of the old
// one.
//
// # What a recovery keeps
//
// Fencing tokens after a restore exceed those known to the snapshot, the data directory and any agent
// that connects during the 77 s delay. If the cluster was already recovered since the snapshot, all of
// these may be out of date, which --above-token makes up for. Each recovery uses at least one of 8,191
// token generations.
//
// On its first start, a recovered server contacts the servers that you declared lost, and exits if one
// answers. The previous log is kept next to the new one.
//
// Servers with empty data directories found a new cluster. If an old agent contacts the new servers
// during their first election, bootstrap waits until its lease has expired. If the agent runs keep
// commands, bootstrap waits until you stop it; the log and /readyz of the elected server name the
// agent. This cannot protect against an agent that does not reach them.
//
// --salvage rebuilds every supervisor as a stop and resume would. It keeps specs, checkpoints, history
// and events. It drops temporary children, runtime changes to nested supervisors other than keys with
// state, idempotency keys and operations in progress.
//
// If every server stalls at the same log entry, they may need SIGKILL before the recovery. A recovery
// without --before then names that entry. A cluster that is founded anew, instead of recovered,
// starts its fencing tokens over.
package recovery
