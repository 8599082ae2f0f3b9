package fsm

import (
	"strings"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

// An operation is a row of TestEveryLossHasAReason. It has a reason if it loses anything.
type operation struct {
	name   string
	run    func(*estate)
	reason string
}

var operations = []operation{
	// Deploys during a migration
	{"apply a newer site", deploys("site", estateSite, "v4"), ""},
	{"apply a newer site with --force", deploysWith(ApplyManifest{Force: true}, "site", estateSite, "v4"), ""},
	{"apply the same site again", deploys("site", estateSite, "v3"), ""},
	{"apply site without its web server", deploys("site", estateWorker[1:], ""), ""},
	{"apply a newer site after two minutes", steps(reportsSlowStart("site"), deploys("site", estateSite, "v4")),
		limited + "without an init_timeout, the update of a site is overdue after two minutes"},
	{"apply a newer fresh", deploys("fresh", estateFresh, "v2"), ""},
	{"apply a newer fresh after two minutes", steps(reportsSlowStart("fresh"), deploys("fresh", estateFresh, "v2")), ""},
	{"apply app while an added web server starts", steps(addsWebServer, deploys("app", estateApp+estateCarts+estateShards, "v1")), ""},
	{"apply the last revision of site", deploys("site", estateSite, "v2"), asked + "the last revision cancels a rollout"},
	{"roll site back to its last revision", asks(Command{Rollback: &Rollback{Name: "site", Revision: 2}}),
		asked + "the last revision cancels a rollout"},
	{"roll site back to an older revision", asks(Command{Rollback: &Rollback{Name: "site", Revision: 1, Force: true, AllowDataLoss: true}}), ""},
	{"cancel the rollout of site", asks(Command{CancelRollout: &CancelRollout{Supervisor: "site"}}), asked + "sup cancel"},
	{"cancel the rollout of site with --stop-jobs", asks(Command{CancelRollout: &CancelRollout{Supervisor: "site", StopJobs: true}}), asked + "sup cancel"},
	{"cancel the start of fresh", asks(Command{CancelRollout: &CancelRollout{Supervisor: "fresh"}}), ""},
	{"restart all of site", asks(Command{RollingRestart: &RollingRestart{Supervisor: "site", Force: true}}), ""},
	{"restart site/web", plays("restart site/web"), ""},
	{"restart site/web with --now", plays("restart site/web now=y"), ""},
	{"restart site/worker", plays("restart site/worker"), ""},
	{"add a child to site", plays("add site extra"), ""},
	{"stop site/web", plays("halt site/web now=y"), asked + "it names the child"},
	{"terminate site/web", plays("terminate site/web now=y"), asked + "it names the child"},
	{"stop site", plays("stop site"), asked + "it names the supervisor"},
	{"stop fresh with --now", plays("stop fresh now=y"), asked + "it names the supervisor"},
	{"site/worker keeps crashing", plays(crashes("site/worker")), ""},
	{"fresh/worker keeps crashing", plays(crashes("fresh/worker")), ""},
	{"site/web reaches its start limit", plays("initfailed site/web timeout"), limited + "init_timeout, or an hour"},

	// Jobs
	{"apply a newer cron", func(e *estate) {
		e.ask(Command{ApplyManifest: &ApplyManifest{Spec: spec("cron", sup.ChildSpec{
			ID: "job", Behavior: "exec", Args: sup.Args("2"), Schedule: e.s.Child(jobKey).Spec.Schedule,
		})}})
	}, ""},
	{"apply cron without its job", plays("apply cron other"), asked + "an apply removes the children that its manifest omits"},
	{"restart all of cron", asks(Command{RollingRestart: &RollingRestart{Supervisor: "cron"}}), ""},
	{"pause the schedule", asks(Command{ControlSchedule: &ControlSchedule{Key: jobKey, Action: sup.SchedulePause}}), ""},
	{"resume the schedule", asks(Command{ControlSchedule: &ControlSchedule{Key: jobKey, Action: sup.ScheduleResume}}), ""},
	{"reset the schedule", asks(Command{ControlSchedule: &ControlSchedule{Key: jobKey, Action: sup.ScheduleReset}}), ""},
	{"run the job by hand", asks(Command{ControlSchedule: &ControlSchedule{Key: jobKey, Action: sup.ScheduleRun}}), ""},
	{"the job is due again", func(e *estate) { e.apply((&cronPlayer{player: e.player}).proposal()) }, ""},
	{"the job reaches its timeout", steps(plays("advance 2h"), commits(Command{ExpireRun: &ExpireRun{Key: jobKey}})), limited + "schedule.timeout"},

	// Saved state
	{"apply a newer app", deploysWith(ApplyManifest{NewVolumes: true, KeepImages: true, Pull: true, AllowDataLoss: true},
		"app", estateApp+estateCarts+estateShards, "v2"), ""},
	{"apply app without its carts", deploys("app", estateApp+estateShards, "v1"), ""},
	{"apply app without its counter", deploys("app", estateDB+estateCarts+estateShards, "v1"), ""},
	{"apply app without its database", deploys("app", estateApp[len(estateDB)+1:]+estateCarts+estateShards, ""), ""},
	{"roll app back to before its keys", asks(Command{Rollback: &Rollback{Name: "app", Revision: 1}}), ""},
	{"scale the shards down", deploysWith(ApplyManifest{Scaled: new(key("app", "shard"))},
		"app", estateApp+estateCarts+strings.Replace(estateShards, "2", "1", 1), "v1"), ""},
	{"restart all of app", asks(Command{RollingRestart: &RollingRestart{Supervisor: "app"}}), ""},
	{"restart app/carts", plays("restart app/carts"), ""},
	{"stop the child app/carts", plays("halt app/carts"), ""},
	{"stop the supervisor app/carts", plays("stop app/carts"), ""},
	{"stop the supervisor app/carts with Handle.Stop", plays("stop app/carts keep_data=y"), ""},
	{"terminate app/carts after its removal", steps(plays("stop app/carts keep_data=y | ended app/carts/ann shutdown"), plays("terminate app/carts")),
		asked + "a terminate deletes the state of its path"},
	{"terminate app/carts", plays("terminate app/carts"), asked + "a terminate deletes the state of its path"},
	{"terminate app/counter", plays("terminate app/counter"), asked + "a terminate deletes the state of its path"},
	{"stop app", plays("stop app"), ""},
	{"the counter keeps crashing", plays(crashes("app/counter")), ""},
	{"a key keeps crashing", plays(crashes("app/carts/ann")), ""},
	{"activate a key", asks(Command{Activate: &Activate{Key: key("app/carts", "bob"), Create: true}}), ""},
	{"passivate a key", func(e *estate) { e.ask(Command{Passivate: &Passivate{Key: annKey, Inc: e.s.Child(annKey).Inc}}) }, ""},
	{"a key sets an alarm, and crashes on it", saves(Checkpoint{OnlyAlarms: true, Crashing: true, Alarms: &Alarms{Due: 1, Data: []byte("a")}}), ""},
	{"a key deletes its checkpoint", saves(Checkpoint{Forget: true}), asked + "it names the checkpoint"},
	{"a key deletes itself", saves(Checkpoint{Delete: true}), asked + "Context.Delete"},
	{"deliver a message", plays("key m deliver app/counter n1 1 | delivered m 1 reply=1"), ""},
	{"register a name", plays("name app/counter counter"), ""},
	{"resume old", plays("resume old"), ""},
	{"apply old again", deploys("old", `{"id": "counter", "behavior": "cart"}`+estateCarts, ""), ""},
	{"apply old without its carts", deploys("old", `{"id": "counter", "behavior": "cart"}`, ""), ""},
	{"start old with keep_data", plays("start old other keep_data=y"), ""},
	{"start old again", plays("start old other once=y"), ""},
	{"purge old", plays("purge old"), asked + "a purge deletes all state"},
	{"purge app, which is running", plays("purge app"), ""},
	{"lower retained_bytes", asks(Command{Set: &Set{RetainedBytes: 1}}), ""},

	// Volumes
	{"bind another copy of old/data", rebinds(key("old", "data"), "n2", "c"), asked + "it names the volume"},
	{"bind another copy of app/data, which is in use", rebinds(key("app", "data"), "n2", "c"), ""},
	{"open another copy of app/data", func(e *estate) {
		e.run("restart app/db | ended app/db shutdown | leader")
		db := e.s.Child(key("app", "db"))
		e.apply(Command{OpenVolumes: &OpenVolumes{User: db.Key, Inc: db.Inc, Volumes: []Volume{{Key: key("app", "data"), Node: "n1", Copy: "c"}}}})
	}, ""},
	{"record the use of a volume", commits(Command{RecordVolumeUse: &RecordVolumeUse{Volumes: []Volume{{Key: key("app", "data"), Node: "n1", Copy: "a", Used: 1}}}}), ""},
	{"record a backup", commits(Command{RecordBackup: &RecordBackup{Record: BackupRecord{Key: key("app", "data"), Copy: "a", Last: 1}}}), ""},

	// Nodes
	{"drain n1", plays("drain n1"), ""},
	{"drain n1 after two minutes", steps(reportsSlowStart("site"), reportsSlowStart("fresh"), plays("drain n1")),
		limited + "without an init_timeout, the update of a site is overdue after two minutes"},
	{"undrain n1", plays("undrain n1"), ""},
	{"rebalance", plays("rebalance"), ""},
	{"move a key", plays("move app/carts/ann"), ""},
	{"n1 shuts down", plays("leave n1 paced=y"), asked + "a node that shuts down stops its children"},
	{"n1 has left", plays("leave n1 | left n1"), asked + "a node that shuts down stops its children"},
	{"shut the cluster down", steps(asks(Command{ShutdownCluster: &ShutdownCluster{}}), plays("left n1")),
		asked + "a node that shuts down stops its children"},
	{"n1 restarts in place", func(e *estate) {
		e.apply(Command{RestartStep: &RestartStep{Node: "n1", Session: e.s.Node("n1").Session, Seq: 1, Announce: &Restarting{Level: format.Version}}})
	}, ""},
	{"n1 fails", plays("down n1"), limited + "lease_ttl"},
	{"n1 registers again", plays("register n1 cart exec"), limited + "lease_ttl"},
	{"abandon a child that is connected", plays("abandon app/db"), ""},
	{"release n3", plays("release n3"), ""},
	{"remove n3, which has a volume", plays("forget n3"), ""},
	{"remove n3 with its volumes", asks(Command{ForgetNode: &ForgetNode{Node: "n3", Revoke: true, WithVolumes: true}}), ""},

	// The cluster
	{"bootstrap again", commits(Command{Bootstrap: &Bootstrap{Cluster: "other"}}), ""},
	{"elect another leader", plays("establish n2"), ""},
	{"record the servers", plays("listed n1/id-n1"), ""},
	{"recover the cluster", plays("bump | released"), asked + "a recovery restarts all children"},
	{"upgrade the cluster", asks(Command{Upgrade: &Upgrade{Version: format.Version, ExpandSecrets: true}}), ""},
	{"change the lease", plays("ttl 200ms 2s | retired 3s"), ""},
	{"upload part of a manifest", plays("stage 0 a key=large"), ""},
	{"continue earlier work", plays("advance 1s | carryon"), ""},
	{"begin the maintenance of site", asks(Command{SetMaintenance: &SetMaintenance{Name: "site", Message: "Back soon"}}), ""},
	{"end the maintenance of site", asks(Command{SetMaintenance: &SetMaintenance{Name: "site", Off: true}}), ""},
	{"put a secret", asks(Command{PutSecret: &PutSecret{Name: "password", Value: []byte("2"), DryRun: true}}), ""},
	{"revert a secret", steps(asks(Command{PutSecret: &PutSecret{Name: "password", Value: []byte("2")}}),
		asks(Command{RevertSecret: &RevertSecret{Name: "password"}})), ""},
	{"rekey a secret", func(e *estate) {
		e.ask(Command{RekeySecret: &RekeySecret{Name: "password", Next: e.s.Secret("password")}})
	}, ""},
	{"delete a secret", asks(Command{DeleteSecret: &DeleteSecret{Name: "password"}}), ""},
	{"import tokens", asks(Command{ChangeTokens: &ChangeTokens{Import: []Token{{Name: "ci", Role: sup.RoleAdmin, SHA256: strings.Repeat("a", 64)}}}}), ""},
	{"list a bundle", commits(Command{ListBundle: &ListBundle{Digest: sup.Digest("sha256:" + strings.Repeat("a", 64)), Size: 1}}), ""},
	{"unlist bundles", commits(Command{UnlistBundles: &UnlistBundles{Before: 1}}), ""},
}

var annKey = key("app/carts", "ann")

func steps(all ...func(*estate)) func(*estate) {
	return func(e *estate) {
		for _, step := range all {
			step(e)
		}
	}
}

// plays runs a script in the language of TestRules.
func plays(script string) func(*estate) { return func(e *estate) { e.run(script) } }

func asks(c Command) func(*estate) { return func(e *estate) { e.ask(c) } }

func commits(c Command) func(*estate) { return func(e *estate) { e.apply(c) } }

func deploys(name sup.Name, children, version string) func(*estate) {
	return deploysWith(ApplyManifest{}, name, children, version)
}

func deploysWith(apply ApplyManifest, name sup.Name, children, version string) func(*estate) {
	return func(e *estate) {
		apply.Spec = e.spec(name, children, version)
		e.ask(Command{ApplyManifest: &apply})
	}
}

// addsWebServer adds a child to app, and counts its start among the work that may be lost.
func addsWebServer(e *estate) {
	web := e.spec("app", `{"id": "web", "command": "/web", "route": "added.test", "port": 8002}`, "").Children[0]
	e.ask(Command{StartChild: &StartChild{Supervisor: "app", Spec: &web}})
	e.run("leader")
	e.work[key("app", "web")] = e.s.Child(key("app", "web")).Inc
}

// reportsSlowStart says that the web server of a supervisor has not listened for two minutes.
func reportsSlowStart(name sup.Name) func(*estate) {
	return func(e *estate) { e.apply(slowStartReport(e.s.Child(key(name, "web")), 1, listenClientTimeout)) }
}

// crashes returns a script that exceeds the restart intensity of an estate.
func crashes(child string) string {
	return "ended " + child + " error | leader | ended " + child + " error"
}

func saves(c Checkpoint) func(*estate) {
	return func(e *estate) {
		c.Key, c.Inc, c.Seq = annKey, e.s.Child(annKey).Inc, 1
		e.apply(Command{Checkpoint: &c})
	}
}

func rebinds(k sup.Key, node sup.NodeName, id string) func(*estate) {
	return func(e *estate) {
		e.ask(Command{BindVolume: &BindVolume{Volume: Volume{Key: k, Node: node, Copy: id, Version: e.s.Volume(k).Version}}})
	}
}
