package admin

// classes has the class of every operation, by its ID. An operation without a line is refused for a token that is
// limited to apps, and fails a test.
var classes = map[string]class{
	"apply-manifest": ofApp, "get-supervisor": ofApp, "stop-supervisor": ofApp, "resume-supervisor": ofApp,
	"purge-supervisor": ofApp, "restart-supervisor": ofApp, "rollback-supervisor": ofApp, "cancel-rollout": ofApp,
	"scale-set": ofApp, "list-revisions": ofApp, "export-manifest": ofApp, "get-wait": ofApp, "generate-secret": ofApp,
	"count-children": ofApp, "list-children": ofApp, "start-child": ofApp, "get-child": ofApp, "terminate-child": ofApp,
	"restart-child": ofApp, "stop-child": ofApp, "signal-child": ofApp, "activate-child": ofApp, "scrape-child": ofApp,
	"exec-child": ofApp, "connect-child": ofApp, "begin-maintenance": ofApp, "end-maintenance": ofApp,
	"get-checkpoint": ofApp, "put-checkpoint": ofApp, "delete-checkpoint": ofApp, "list-alarms": ofApp, "cancel-alarm": ofApp,
	"call-child": ofApp, "cast-to-child": ofApp, "call-key": ofApp, "cast-to-key": ofApp,
	"get-schedule": ofApp, "run-schedule": ofApp, "pause-schedule": ofApp, "resume-schedule": ofApp, "reset-schedule": ofApp,

	"read-logs": ofLogs, "list-logs": ofLogs, "read-failed-output": ofLogs,
	"read-access-log":     ofLogs.namedBy("supervisor"),
	"run-backup":          ofApp.namedBy("name"),
	"list-backup-history": ofApp.namedBy("name"),

	"delete-volume": ofData, "restore-volumes": ofData,

	"start-supervisor": ofCommand, "put-secret": ofCommand, "revert-secret": ofCommand, "delete-secret": ofCommand,
	"cancel-backups": ofCommand,

	// The server that answers filters these, so that their pages and cursors are right.
	"list-supervisors": ofList, "list-all-children": ofList, "list-schedules": ofList, "list-endpoints": ofList,
	"list-secrets": ofList, "list-backups": ofList,
	// Their handlers filter these.
	"list-events": ofList, "get-usage": ofList,

	"list-ports":    filtered(ownPorts),
	"list-problems": filtered(ownProblems),
	"list-volumes":  filtered(ownVolumes),
	"list-images":   filtered(ownImages),
	"list-nodes":    filtered(ownPartOfNodes),
	"get-node":      filtered(ownPartOfNode),
	"status":        filtered(ownPartOfStatus),
	"get-cluster":   filtered(ownPartOfCluster),

	"me": ofAnyone, "parse-manifest": ofAnyone, "upload-bundle": ofAnyone, "renew-bundle": ofAnyone,

	"list-bundles": ofCluster, "download-bundle": ofCluster, "delete-bundle": ofCluster,
	"list-names": ofCluster, "get-name": ofCluster, "put-name": ofCluster, "delete-name": ofCluster,
	"call-name": ofCluster, "cast-to-name": ofCluster, "connect-name": ofCluster,
	"rekey-secret": ofCluster, "renew-certificate": ofCluster, "set-up-backups": ofCluster, "save-snapshot": ofCluster,
	"bind-volume": ofCluster, "move-volume": ofCluster, "import-volume": ofCluster, "export-volume": ofCluster,
	"drain-node": ofCluster, "undrain-node": ofCluster, "remove-node": ofCluster, "release-node": ofCluster,
	"restart-node": ofCluster, "rebalance": ofCluster, "transfer-leadership": ofCluster,
	"list-servers": ofCluster, "add-server": ofCluster, "replace-server": ofCluster, "remove-server": ofCluster,
	"set-cluster": ofCluster, "upgrade-cluster": ofCluster, "shutdown-cluster": ofCluster,
	"get-notify": ofCluster, "set-notify": ofCluster,
	"list-tokens": ofCluster, "create-token": ofCluster, "revoke-token": ofCluster, "import-tokens": ofCluster,
}
