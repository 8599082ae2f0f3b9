package fsm

import (
	"fmt"
	"strings"

	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// Logs before version 3 need this file: Apply stores these texts, so a replay must produce the same ones.

// text formats a message that Apply may store in the state, such as a request's outcome. Replicas
// must store identical bytes, so a cluster keeps the previous wording until it is upgraded.
func (s *State) text(format string, args ...any) string {
	if !s.has(feature.PlainWording) {
		for _, t := range legacyTexts {
			if t.current == format {
				return fmt.Sprintf(t.legacy, args...)
			}
		}
	}
	return fmt.Sprintf(format, args...)
}

// forDisplay returns a read-only view of the members that uses the current wording, for messages
// that are not stored.
func (s *State) forDisplay() *State {
	return &State{version: format.Version, members: s.members, byName: s.byName, servers: s.servers}
}

// renameVersion gives the cluster version its usual name in a message for display. The refusal that
// Apply stores must keep the earlier name.
func renameVersion(message string) string {
	return strings.ReplaceAll(message, "state version", "cluster version")
}

func renameVersionIn(reasons []sup.NodeReason) {
	for i := range reasons {
		reasons[i].Reason = renameVersion(reasons[i].Reason)
	}
}

// crashText describes a crash in the wording of the state's version.
func (s *State) crashText(x *sup.Crash) string {
	if s.has(feature.PlainWording) {
		return x.String()
	}
	text := "its process ended: " + x.Why
	switch {
	case x.Child != sup.Key{}:
		text += ", by child " + x.Child.String()
	case x.Behavior != "":
		text += ", by a child of behavior " + x.Behavior
	}
	return text
}

// bareExit is sup.Exit.Bare as every release that reads the state's version computes it. Earlier
// releases do not recognize the current hints.
func (s *State) bareExit(detail string) string {
	if !s.has(feature.PlainWording) && (detail == sup.HintDaemonized || strings.HasPrefix(detail, sup.HintExitedImmediately)) {
		return ""
	}
	return sup.Exit{Detail: detail}.Bare()
}

// legacyTexts pairs reworded messages with their wording in cluster versions 1 and 2, which must
// never change.
var legacyTexts = []struct{ current, legacy string }{
	{
		"state version %d is not supported by %s: install this version of supnode on one node at a time, then retry",
		"state version %d is not read by %s: install this version of supnode there first, one node after the other, then upgrade",
	},
	{
		" and is down; if its disk is lost, start this version there with an empty data_dir",
		", and is down; if its disk is gone for good, start this supnode there with an empty data_dir",
	},
	{"it supports state version %d%s", "it reads state version %d%s"},
	{
		"it restarted or its lease expired",
		"registered anew",
	},
	{
		"the restart is delayed until the restart window allows it",
		"it waits until the window has room",
	},
	{
		"node %s was lost while delivering the message to child %s; the outcome is unknown and the message is not retried",
		"node %s, which was to deliver the message to child %s, was gone before it said what came of it; it is not repeated",
	},
	{
		"the manifest makes %d changes and the limit is %d; apply it in several steps, or stop the supervisor first",
		"this is %d changes at once, and there may be %d; make it in several steps, or stop the supervisor and start it anew",
	},
	{
		"child %q of supervisor %q was stopped by another request; restart it to run it again",
		"child %q of supervisor %q is stopped by another request; restart it to have it run",
	},
	{
		"name %q is not registered",
		"nobody has the name %q; list the names there are",
	},
	{
		"child %s is a supervisor; only workers can have names",
		"child %s is a supervisor, which has no names; its children may have some",
	},
	{
		"child %s already has the name %q; choose another name or unregister it first",
		"child %s has the name %q, and a name is one child's; use another one, or take it away there first",
	},
	{
		"no eligible node: ",
		"no node can take it now: ",
	},
	{
		"; the child is pending until a node is eligible",
		"; the child is pending and starts as soon as a node can take it",
	},
	{
		"; the apply continues once the child has started",
		"; the change goes on when it has started",
	},
	{
		"supervisor %q not found",
		"there is no supervisor %q; list those there are, or start it",
	},
	{
		"child %q of supervisor %q is being terminated by another request; start it again after it is removed",
		"child %q of supervisor %q is terminated by another request; start it again when it is gone",
	},
	{
		"child %q of supervisor %q exited (%s) and was removed because it is %s; start it again",
		"child %q of supervisor %q has ended (%s) and is %s, so it was removed; start it again",
	},
	{
		"supervisor %q already exists and is %s; stop it first or choose another name",
		"there is a supervisor %q already, it is %s; stop it first or choose another name",
	},
	{
		"supervisor %q already has a child %q; terminate it first or choose another id",
		"supervisor %q has a child %q already; terminate it first or choose another id",
	},
	{
		"send a child spec instead of args",
		"send a child spec, without args beside it",
	},
	{
		"send only args, because its children are created from its template",
		"send args alone: its children are made from its template",
	},
	{
		"cannot change the strategy of supervisor %q from %s to %s; stop it first or use another name",
		"supervisor %q is %s and cannot become %s; stop it and start it anew, or use another name",
	},
	{
		"child %q of supervisor %q was removed because the applied manifest omits it",
		"child %q of supervisor %q goes: a manifest that was applied does not name it",
	},
	{
		"; the rest of the manifest was applied: fix the cause and apply it again",
		"; all else is as the manifest says: mend the cause and apply it again",
	},
	{
		"; the rollout stopped and the remaining children were not updated: fix the cause and apply the manifest again",
		"; the change has ended there, and what it had not come to is as it was: mend the cause and apply the manifest again",
	},
	{
		"; %d earlier children failed to start and were removed: apply the manifest again afterwards",
		"; %d before it could not be started and are not there: apply the manifest again then",
	},
	{
		"supervisor %q stopped after more than %d restarts within %s; check its events and its children's logs, fix the cause, and %s",
		"supervisor %q had more than %d restarts within %s and stopped; its events say on which nodes its children failed, and the logs of these nodes why: mend the cause, and %s",
	},
	{
		"child %q failed to start on node %s: %s",
		"the init of child %q on node %s failed: %s",
	},
	{
		"the limit of %d %s is reached; remove some first",
		"there may be %d %s; remove some first",
	},
	{
		"node %q not found",
		"there is no node %q; list the nodes there are",
	},
	{
		"; it will be retried like a crashed child",
		"; it is tried again, as after a crash",
	},
	{
		"; it will be retried",
		"; it is tried again",
	},
	{
		"with its new spec",
		"as the manifest has it",
	},
	{
		"no node is eligible to run child %q of supervisor %q %s, so it was left running: %s",
		"no node can take child %q of supervisor %q %s, so what is there runs on: %s",
	},
	{
		"the child was reverted to its previous spec",
		"what was there before starts again",
	},
	{
		"the child was reverted and remains stopped",
		"it is down again, as it was before",
	},
	{
		"; the child was not added",
		"; it is not there now",
	},
	{
		"it is the leader, and the child crashed its previous node",
		"it leads, and the child ended the process of its last node",
	},
	{
		"the child crashed its previous node, and losing this one could leave only %d of %d servers",
		"the child ended the process of its last node, and without this one %d of %d servers are sure to be up",
	},
}
