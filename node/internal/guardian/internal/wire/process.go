// Package wire is the protocol between the runner and the guardian process: the environment and
// descriptors that the guardian starts with, and the CBOR messages on its control socket.
//
// A guardian outlives restarts in place, so the runner may be newer. An unknown field ends the
// guardian: tag new fields of orders with since (see package format), and keep reading old reports.
package wire

import "time"

// ProcessName appears in process lists. It must not match `pkill supnode`.
const ProcessName = "exec-guardian"

// MaxCommands bounds the commands of a node.
const MaxCommands = 10_000

// PIDNamespace is the value of EnvGuardian if the guardian is the first process of a PID namespace.
const PIDNamespace = "pid_namespace"

// EnvGuardian makes a process run as the guardian. Its value is the isolation mode.
const EnvGuardian = "EXEC_GUARDIAN"

// EnvRunRecord holds the path of the run record, which the guardian removes when it exits.
const EnvRunRecord = EnvGuardian + "_NOTE"

// MaxProbes limits a node's concurrent probes. Further probes are postponed.
const MaxProbes = 256

// Descriptors that the guardian inherits. Its stdin and stdout are /dev/null; stderr is supnode's.
const (
	FDControl  = 3 + iota // the control socket
	FDTimer               // the timer shared with supnode
	FDMain                // a pidfd of supnode; /dev/null before Linux 5.3, where EOF on FDControl is used
	FDLock                // the lock file, closed after the listener (P0)
	FDListener            // the node's listening socket or /dev/null (P0)
	FDCrash               // supnode's crash output, or /dev/null (S46)
	FDMemory              // the file with the OOM kill count of supnode's cgroup or host
	FDEnd
)

// MaxNotifyTimeout stands in for longer timeouts, which could overflow.
const MaxNotifyTimeout = 10 * 365 * 24 * time.Hour
