package fsm

import (
	"reflect"

	sup "github.com/supnode/supnode/supervisor"
)

// commandKinds declares every command, by the type of its field in Command.
var commandKinds = byPayload(
	systemCommand((*txn).bootstrap),
	systemCommand((*txn).establish),
	systemCommand(func(*txn, *Tick) Result { return Result{Status: OK} }),
	systemCommand((*txn).register),
	systemCommand((*txn).nodeDown),
	systemCommand((*txn).leave),
	systemCommand((*txn).nodeLeft),
	systemCommand((*txn).restartStep),
	systemCommand((*txn).report),
	systemCommand((*txn).move),
	systemCommand((*txn).abandon),
	systemCommand((*txn).setTTL),
	systemCommand((*txn).ttlRetired),
	systemCommand((*txn).bump),
	systemCommand((*txn).endHold),
	systemCommand((*txn).completeDelivery),
	systemCommand((*txn).setServers),
	systemCommand((*txn).checkpoint),
	systemCommand((*txn).advanceSchedule),
	systemCommand((*txn).expireRun),
	systemCommand(func(tx *txn, _ *CarryOn) Result { return tx.continueBatch() }),
	systemCommand((*txn).listBundle),
	systemCommand((*txn).unlistBundles),
	systemCommand((*txn).openVolumes),
	systemCommand((*txn).recordVolumeUse),
	systemCommand((*txn).recordBackup),
	newCommandKind((*txn).stage),

	startingCommand((*txn).startSupervisor, (*State).intentOfStart, func(c *StartSupervisor) summary {
		return summary{role: sup.RoleOperator, reason: "start_supervisor", key: sup.Key{Supervisor: c.Spec.Name}}
	}),
	clientCommand((*txn).stopSupervisor, func(c *StopSupervisor) summary {
		return summary{role: sup.RoleOperator, reason: "stop_supervisor", key: sup.Key{Supervisor: c.Name}}
	}),
	startingCommand((*txn).applyManifest, (*State).intentOfApply, func(c *ApplyManifest) summary {
		return summary{role: sup.RoleOperator, reason: "apply", key: sup.Key{Supervisor: c.Spec.Name}}
	}),
	startingCommand((*txn).resumeSupervisor, (*State).intentOfResume, func(c *ResumeSupervisor) summary {
		return summary{role: sup.RoleOperator, reason: "resume_supervisor", key: sup.Key{Supervisor: c.Name}}
	}),
	clientCommand(immediate((*txn).purgeSupervisor), func(c *PurgeSupervisor) summary {
		return summary{role: sup.RoleOperator, reason: "purge_supervisor", key: sup.Key{Supervisor: c.Name}}
	}),
	clientCommand(immediate((*txn).setMaintenance), func(c *SetMaintenance) summary {
		if c.Off {
			return summary{role: sup.RoleOperator, reason: "maintenance_off", key: sup.Key{Supervisor: c.Name}}
		}
		return summary{role: sup.RoleOperator, reason: "maintenance_on", key: sup.Key{Supervisor: c.Name}}
	}),
	startingCommand((*txn).rollback, (*State).intentOfRollback, func(c *Rollback) summary {
		return summary{role: sup.RoleOperator, reason: "rollback", key: sup.Key{Supervisor: c.Name}}
	}),
	startingCommand((*txn).submitRollingRestart, (*State).intentOfRollingRestart, func(c *RollingRestart) summary {
		return summary{role: sup.RoleOperator, reason: "restart", key: sup.Key{Supervisor: c.Supervisor}, set: c.Set}
	}),
	clientCommand(immediate((*txn).cancelRollout), func(c *CancelRollout) summary {
		return summary{role: sup.RoleOperator, reason: "cancel", key: sup.Key{Supervisor: c.Supervisor}}
	}),

	startingCommand((*txn).submitStartChild, (*State).intentOfStartChild, func(c *StartChild) summary {
		s := summary{role: sup.RoleOperator, reason: "start_child", key: sup.Key{Supervisor: c.Supervisor}}
		if c.Spec != nil {
			s.key.Child = c.Spec.ID
		}
		return s
	}),
	clientCommand((*txn).terminateChild, func(c *TerminateChild) summary {
		return summary{role: sup.RoleOperator, reason: "terminate_child", key: c.Key}
	}),
	startingCommand((*txn).submitRestartChild, (*State).intentOfRestartChild, func(c *RestartChild) summary {
		return summary{role: sup.RoleOperator, reason: "restart_child", key: c.Key}
	}),
	clientCommand((*txn).stopChild, func(c *StopChild) summary {
		return summary{role: sup.RoleOperator, reason: "stop_child", key: c.Key}
	}),
	startingCommand(immediate((*txn).controlSchedule), (*State).intentOfSchedule, func(c *ControlSchedule) summary {
		return summary{role: sup.RoleOperator, reason: string(c.Action) + "_schedule", key: c.Key}
	}),
	clientCommand(immediate((*txn).setName), func(c *SetName) summary {
		if c.Key == (sup.Key{}) {
			return summary{role: sup.RoleOperator, reason: "delete_name"}
		}
		return summary{role: sup.RoleOperator, reason: "put_name", key: c.Key}
	}),
	clientCommand(immediate((*txn).putSecret), func(*PutSecret) summary {
		return summary{role: sup.RoleOperator, reason: "put_secret"}
	}),
	clientCommand(immediate((*txn).revertSecret), func(*RevertSecret) summary {
		return summary{role: sup.RoleOperator, reason: "revert_secret"}
	}),
	clientCommand(immediate((*txn).rekeySecret), func(*RekeySecret) summary {
		return summary{role: sup.RoleOperator, reason: "rekey_secret"}
	}),
	clientCommand(immediate((*txn).deleteSecret), func(*DeleteSecret) summary {
		return summary{role: sup.RoleOperator, reason: "delete_secret"}
	}),
	clientCommand(immediate((*txn).bindVolume), func(c *BindVolume) summary {
		return summary{role: sup.RoleAdmin, reason: "bind_volume", key: sup.Key{Supervisor: c.Volume.Key.Supervisor}}
	}),

	// Waking and passivating are part of running and messaging actors, which every node may do.
	startingCommand((*txn).activate, (*State).intentOfActivate, func(c *Activate) summary {
		if c.Create {
			return summary{role: sup.RoleOperator, reason: "activate_child", key: c.Key}
		}
		return summary{role: sup.RoleViewer, reason: "activate_child", key: c.Key}
	}),
	clientCommand(immediate((*txn).passivate), func(*Passivate) summary { return summary{role: sup.RoleViewer} }),
	// Only the node that delivers a client's message submits this request, so it has no role.
	clientCommand((*txn).deliver, func(*Deliver) summary { return summary{} }),

	clientCommand(immediate((*txn).drainNode), func(c *Drain) summary {
		if c.Undo {
			return summary{role: sup.RoleOperator, reason: "undrain", node: c.Node}
		}
		return summary{role: sup.RoleOperator, reason: "drain", node: c.Node}
	}),
	clientCommand(immediate((*txn).rebalance), func(*Rebalance) summary {
		return summary{role: sup.RoleOperator, reason: "rebalance"}
	}),
	clientCommand(immediate((*txn).forgetNode), func(c *ForgetNode) summary {
		return summary{role: sup.RoleAdmin, reason: "remove_node", node: c.Node}
	}),
	clientCommand(immediate((*txn).releaseNode), func(c *ReleaseNode) summary {
		return summary{role: sup.RoleAdmin, reason: "release_node", node: c.Node}
	}),
	clientCommand(
		func(tx *txn, _ string, _ *ShutdownCluster) Result { return tx.shutdownCluster() },
		func(*ShutdownCluster) summary { return summary{role: sup.RoleAdmin, reason: "shutdown_cluster"} },
	),
	clientCommand(immediate((*txn).changeTokens), func(c *ChangeTokens) summary {
		switch {
		case c.Create != nil:
			return summary{role: sup.RoleAdmin, reason: "create_token"}
		case c.Revoke != "":
			return summary{role: sup.RoleAdmin, reason: "revoke_token"}
		}
		return summary{role: sup.RoleAdmin, reason: "import_tokens"}
	}),
	clientCommand(immediate((*txn).upgrade), func(*Upgrade) summary {
		return summary{role: sup.RoleAdmin, reason: "upgrade"}
	}),
	clientCommand(immediate((*txn).set), func(*Set) summary {
		return summary{role: sup.RoleAdmin, reason: "cluster_set"}
	}),
)

// commandKind describes one command. Its functions receive the payload, the command's field in Command.
type commandKind struct {
	payload   reflect.Type
	apply     func(tx *txn, r *Request, payload any) Result
	summarize func(payload any) summary          // nil for a system command
	intent    func(s *State, payload any) Intent // nil unless the command can start a child
}

// isClientRequest reports whether the command comes from a client, rather than from the leader or an agent.
func (kind commandKind) isClientRequest() bool { return kind.summarize != nil }

// summary says who may submit a request and what it concerns. All fields except role are recorded in the
// change_requested event, so their values cannot change after a release.
type summary struct {
	role   sup.Role
	reason string
	key    sup.Key
	set    sup.ChildID // a replica set, which the event names in place of a child
	node   sup.NodeName
}

func newCommandKind[T any](apply func(*txn, *Request, *T) Result) commandKind {
	return commandKind{
		payload: reflect.TypeFor[*T](),
		apply:   func(tx *txn, r *Request, payload any) Result { return apply(tx, r, payload.(*T)) },
	}
}

// systemCommand declares a command that the leader or an agent issues.
func systemCommand[T any](apply func(*txn, *T) Result) commandKind {
	return newCommandKind(func(tx *txn, _ *Request, c *T) Result { return apply(tx, c) })
}

// clientCommand declares a request that takes effect once per idempotency key (S36). If apply
// returns Pending, the request stays under its key until complete is called.
func clientCommand[T any](apply func(tx *txn, key string, c *T) Result, summarize func(*T) summary) commandKind {
	kind := newCommandKind(func(tx *txn, r *Request, c *T) Result { return apply(tx, r.key(), c) })
	kind.summarize = func(payload any) summary { return summarize(payload.(*T)) }
	return kind
}

// startingCommand declares a client command that can start a child. The leader checks its intent
// before proposing it.
func startingCommand[T any](apply func(*txn, string, *T) Result, intent func(*State, *T) Intent, summarize func(*T) summary) commandKind {
	kind := clientCommand(apply, summarize)
	kind.intent = func(s *State, payload any) Intent { return intent(s, payload.(*T)) }
	return kind
}

// immediate adapts the handler of a request that is never pending.
func immediate[T any](apply func(*txn, *T) Result) func(*txn, string, *T) Result {
	return func(tx *txn, _ string, c *T) Result { return apply(tx, c) }
}

func byPayload(kinds ...commandKind) map[reflect.Type]commandKind {
	m := make(map[reflect.Type]commandKind, len(kinds))
	for _, kind := range kinds {
		m[kind.payload] = kind
	}
	return m
}

// key returns the idempotency key, or "" if r is nil.
func (r *Request) key() string {
	if r == nil {
		return ""
	}
	return r.Key
}

// kind returns the declaration and the payload of c. The payload is nil if c is empty.
func (c *Command) kind() (commandKind, any) {
	v := reflect.ValueOf(c).Elem()
	for i := 1; i < v.NumField(); i++ { // field 0 is Request
		if field := v.Field(i); !field.IsNil() {
			return commandKinds[field.Type()], field.Interface()
		}
	}
	return commandKind{}, nil
}

func (c *Command) summary() summary {
	if kind, payload := c.kind(); kind.isClientRequest() {
		return kind.summarize(payload)
	}
	return summary{}
}

// Concerns returns the supervisor and child that a request refers to. Either may be empty.
func (c *Command) Concerns() sup.Key { return c.summary().key }

// Role returns the role that a client needs to submit c. It returns "" unless c holds exactly one
// command, and clients may submit that command.
func (c *Command) Role() sup.Role {
	payloads := 0
	for v, i := reflect.ValueOf(c).Elem(), 1; i < v.NumField(); i++ {
		if !v.Field(i).IsNil() {
			payloads++
		}
	}
	if payloads != 1 {
		return ""
	}
	return c.summary().role
}

func (tx *txn) submitStartChild(key string, c *StartChild) Result {
	return tx.submitChildRequest(key, c.Supervisor, Queued{Key: key, StartChild: c})
}

func (tx *txn) submitRestartChild(key string, c *RestartChild) Result {
	if c.Now {
		tx.killChild(c.Key)
	}
	return tx.submitChildRequest(key, c.Key.Supervisor, Queued{Key: key, RestartChild: c})
}

func (tx *txn) submitRollingRestart(key string, c *RollingRestart) Result {
	return tx.submitChildRequest(key, c.Supervisor, Queued{Key: key, RollingRestart: c})
}
