//go:build integration

package fsm

const (
	notInApply     = "Apply does not call it"
	notInOlderLogs = "it matters only for a command or field that entries of earlier versions cannot hold"
)

// exemptGates says why TestEveryGateIsGuarded does not remove a gate.
var exemptGates = map[string]string{
	"checkNames:WorkerNames":              notInApply,
	"checkOp:ProtectedStarts":             notInApply,
	"checkOrder:GroupRerunsIdle":          notInApply,
	"checkSlot:Dependencies":              notInApply,
	"checkTree:DelayedRestarts":           notInApply,
	"checkTree:SortedWindows":             notInApply,
	"checkLiteralSecrets:ExpandedSecrets": notInApply,
	"checkLiteralSecrets:LegacyDefaults":  notInApply,
	"CheckpointWarnings:RetainedKeys":     notInApply,
	"CheckpointWarnings:SavedState":       notInApply,
	"removedKeyWarnings:RetainedKeys":     notInApply,
	"DeleteBundle:DeletedBundles":         notInApply,
	"Encode:Compression":                  notInApply,
	"Export:DerivedVersions":              notInApply,
	"prospectsOfExit:UnfitNodes":          notInApply,
	"Recover:RecordedServers":             notInApply,
	"ScaleBase:PartialApplies":            notInApply,
	"salvageTree:LastingState":            notInApply,
	"limitedStarts:SafeDeploys":           notInApply,
	"cancelRemedy:CancelledJobs":          notInApply,
	"addDeployState:DerivedVersions":      notInApply,

	"beginRun:RunRecords":          notInOlderLogs, // Entry.Agreed
	"countAttempt:RunRecords:2":    notInOlderLogs, // Entry.Agreed
	"expireWait:RunRecords":        notInOlderLogs, // Entry.Agreed
	"executeOnce:AuditEvents":      notInOlderLogs, // Request.By
	"checkpoint:Checkpoints":       notInOlderLogs, // Checkpoint
	"checkTopLevel:RetainedTrees":  notInOlderLogs, // ResumeSupervisor, PurgeSupervisor and Rollback
	"ETag:RetainedTrees":           notInOlderLogs, // ApplyManifest.IfMatch
	"hasUntriedNode:UnfitNodes":    notInOlderLogs, // Report.Unfit
	"retriesUnfitStart:UnfitNodes": notInOlderLogs, // Report.Unfit
	"register:NodeInstances":       notInOlderLogs, // Register.Instance
	"report:ReportedCauses":        notInOlderLogs, // Report.Cause
	"report:Rollbacks":             notInOlderLogs, // Report.RolledBack
	"setName:GlobalNames":          notInOlderLogs, // SetName
	"setServers:RecordedServers":   notInOlderLogs, // Servers
	"terminateSub:RetainedKeys":    notInOlderLogs, // StopSupervisor.KeepData

	"ageRestartWindows:AgedWindows":      notInOlderLogs, // Entry.Paused
	"migrate:LastingState":               notInOlderLogs, // an Upgrade to version 12
	"reportsUndecodable:UndecodableArgs": notInOlderLogs, // Report.Undecodable

	"checkNestedStrategies:SavedState": "no nested key returns before that version, so it finds none",
	"migrate:LastingState:2":           "retainCheckpoints and isLasting have the same gate",
	"retainOmitted:LastingState":       "retainCheckpoints has the same gate",
	"migrate:VolumeDefaults:3":         "isStateful has the same gate",
	"recordAttemptExit:RunRecords":     "countAttempt has the same gate, so there is no attempt to edit",
	"StartLimits:PatientStarts":        "Apply calls it only behind the later gate ProtectedStarts",
	"outlook:LastCopy":                 "only isCopy, which has the same gate, makes a child wait for a member of a group",
	"subtreesToRoll:Rollouts":          "Apply uses the result only behind the same gate",

	"countSupervisors:LastingState": "it takes 100,000 supervisors; TestStoppedTreesCountAsSupervisorsUntilTheirKeysAreDeleted fails without it",
	"var:MeasuredFields":            "it runs at initialization; TestRetainedSizeCountsEveryField fails without it",
}
