package fsm

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

// deployment returns the manifest "app" with the given JSON children, in which $V is the version.
func deployment(t testing.TB, children, version string) sup.Spec {
	t.Helper()
	var spec sup.Spec
	text := `{"name": "app", "selector": "least_loaded", "restart_intensity": {"max_restarts": 1}, "children": [` + children + `]}`
	if err := json.Unmarshal([]byte(strings.ReplaceAll(text, "$V", version)), &spec); err != nil {
		t.Fatal(err)
	}
	spec, invalid := spec.Prepared()
	if invalid != nil {
		t.Fatalf("the manifest of version %s is invalid: %v", version, invalid)
	}
	return spec
}

// versions lists the workers of a tree as VERSION, or VERSION:STATUS unless they are running.
func (p *player) versions(n sup.Name) (list []string) {
	for c := range p.s.supervisors.Get(n).children.All() {
		if c.IsSupervisor() {
			list = append(list, p.versions(n.Sub(c.Key.Child))...)
			continue
		}
		_, command, _ := strings.Cut(string(c.Spec.Args[0]), `"/`)
		list = append(list, strings.TrimSuffix(fmt.Sprintf("%.2s:%s", command, p.s.info(c).Status), ":running"))
	}
	return list
}

// TestRolloutRules starts v1 on three nodes and plays a script. Besides the commands of TestRules it
// has "deploy VERSION", "force VERSION", "scale COUNT", "shrink COUNT" and "rename COUNT" (by an apply),
// "roll", "cancel", "elect" and "unresponsive NODES", and the assertions "= VERSIONS", "rollout STATUS", "done N",
// "mixed BOOL", "history LENGTH" and "refused TEXT".
func TestRolloutRules(t *testing.T) {
	const (
		web         = `{"id": "web", "command": "/$V", "count": 3`
		set         = web + `}`
		slow        = web + `, "update": {"min_healthy_time": "10s"}}`
		pair        = `{"id": "web", "command": "/$V", "count": 2, "backoff": {}}`
		pairAtOnce  = `{"id": "web", "command": "/$V", "count": 2, "update": {"max_parallel": 2}}`
		keep        = web + `, "on_disconnect": "keep"}`
		keepPair    = `{"id": "web", "command": "/$V", "count": 2, "on_disconnect": "keep"}`
		pairPerNode = `{"id": "web", "command": "/$V", "count": 2, "max_per_node": 1}`
		pinned      = `{"id": "db", "command": "/$V", "selector": {"node": "n1"}}`
		perNode     = web + `, "max_per_node": 1}`
		migrated    = `{"id": "job", "command": "/$V", "restart": "transient", "ready": {"exit": true}},` + web + `, "after": ["job"]}`
		withDB      = `{"id": "db", "command": "/db"},` + web + `, "after": ["db"]}`
		nested      = `{"id": "tier", "supervisor": {"children": [` + set + `]}}`
		routed      = web + `, "route": "shop.test"}`
		routedAlone = `{"id": "web", "command": "/$V", "route": "shop.test"}`
		stopped     = " | ended app/web.1 shutdown | leader"
		replaced    = stopped + " | running app/web.1"
	)
	for name, c := range map[string]struct{ children, script string }{
		"S51 min_healthy_time": {slow, "deploy v2 | finish | advance 9s | = v2 v1 v1 | advance 1s | = v2 v1:stopping v1"},
		"S51 max_parallel":     {web + `, "update": {"max_parallel": 2}}`, "deploy v2 | = v1:stopping v1:stopping v1"},
		"S51 moves share the turns": {set, "move app/web.3 | move app/web.2 | deploy v2 | = v1 v1 v1:stopping" +
			" | finish | = v2 v2 v2 | rollout succeeded"},
		"S51 a pending stop is exempt": {keep, "move app/web.1 | down n1 | move app/web.2 | register n1 resumes=y | move app/web.3" +
			" | = v1:stopping v1:stopping v1"},
		"S55 disconnect, then cancel": {keep, "deploy v2" + stopped + " | down n1 | cancel | ended app/web.2 shutdown | rollout cancelled" +
			" | register n1 resumes=y | = v1:stopping v1:restarting v1 | finish | = v1 v1 v1"},
		"S55 cancel, then disconnect": {keep, "deploy v2" + stopped + " | cancel | down n1 | rollout cancelled" +
			" | release n1 | finish | = v1 v1 v1"},
		"S52 last replica stays": {pair, "ended app/web.1 error | move app/web.2 | = v1:backoff v1" +
			" | advance 1s | finish | move app/web.2 | = v1 v1:stopping"},
		"S52 disconnected sibling": {keepPair, "down n2 | move app/web.1 | deploy v2 | finish | = v1 v1:disconnected" +
			" | register n2 resumes=y | = v1 v1:stopping | finish | = v2 v2 | rollout succeeded"},
		"S52 stopped sibling": {pair, "halt app/web.2 | finish | move app/web.1 | roll | = v1 v1:stopped | rollout failed" +
			" | leave n1 paced=y | move app/web.1 | = v1:stopping v1:stopped"},
		"S52 pending sibling": {pairPerNode, "drain n3 | down n2 | finish | deploy v2 | finish | = v1 v1:pending | rollout failed" +
			" | force v2 | finish | = v2 v2:pending | rollout succeeded"},
		"S52 scaling keeps a failing replica": {pair, "ended app/web.1 error | scale 1 | refused web.1 is failing" +
			" | shrink 1 | = v1:backoff v1 | rollout failed | scale 0 | finish | = "},
		"S52 renaming to a smaller set": {keepPair, "down n1 | rename 1 | finish | = v1:disconnected v1" +
			" | register n1 resumes=y | finish | = v1 | rollout succeeded"},
		"S52 renaming to a smaller set in parallel": {pairAtOnce, "rename 1" + stopped + " | = v1 v1:starting" +
			" | running app/www.1 | = v1:stopping v1 | finish | = v1 | rollout succeeded"},
		"S52 renamed sibling is unresponsive": {pair, "rename 2" + stopped + " | unresponsive n1 n3 | running app/www.1 | = v1 v1" +
			" | unresponsive | = v1:stopping v1 | finish | rollout succeeded"},
		"S52 scaling waits for an unresponsive node": {pair, "unresponsive n1 | scale 1 | finish | = v1 v1 | down n1 | = v1:restarting v1" +
			" | finish | = v1 | rollout succeeded"},
		"S52 an unresponsive node pauses a rollout": {pair, "unresponsive n2 | deploy v2 | move app/web.1 | = v1 v1 | unresponsive n1 | = v1:stopping v1"},
		"S52 a new leader waits for heartbeats":     {pair, "unresponsive n2 | roll | elect | = v1 v1 | unresponsive | = v1:stopping v1"},
		"S52 forcing ignores unresponsive nodes":    {pair, "unresponsive n2 | force v2 | = v1:stopping v1"},
		"S52 scaling waits for a restart":           {set, "restart app/web.1 | scale 1 | = v1:stopping v1 v1 | finish | = v1 | rollout succeeded"},
		"S52 cancel": {web + `, "update": {"max_parallel": 2, "min_healthy_time": "10s"}}`,
			"deploy v2 | finish | ended app/web.3 error | cancel | = v2:stopping v2 v1:backoff"},
		"S55 takeover": {keep, "down n3 | deploy v2 | finish | = v2 v2 v1:disconnected | deploy v3 | finish | = v3 v3 v1:disconnected" +
			" | register n3 resumes=y | finish | = v3 v3 v3 | rollout succeeded | history 2 | mixed false"},
		"S55 forced takeover": {keepPair, "down n2 | deploy v2 | finish | force v2 | finish | = v2 v1:disconnected"},
		"S55 takeover when stalled": {keep, "down n3 | deploy v2 | deploy v3 | = v1:stopping v1 v1:disconnected" +
			" | finish | = v3 v3 v1:disconnected"},
		"S55 takeover of a start":   {keep, "deploy v2" + stopped + " | down n1 | deploy v3 | finish | = v2:disconnected v3 v3"},
		"S55 takeover of a restart": {keep, "down n3 | roll | finish | deploy v2 | finish | = v2 v2 v1:disconnected"},
		"S54 begun replicas count": {set, "deploy v2" + replaced + " | ended app/web.2 shutdown | leader | ended app/web.1 error" +
			" | finish | = v1 v2 v1 | rollout failed | done 1 | mixed true"},
		"scaling after a failure": {slow, "deploy v2 | finish | advance 10s | cancel | finish | = v2 v1 v1 | scale 4 | finish" +
			" | = v2 v1 v1 v1 | scale 4 | history 1 | mixed true | deploy v1 | finish | advance 10s | finish | advance 10s | finish | = v1 v1 v1 | mixed false"},
		"scaling a subtree after a failure": {nested, "deploy v2 | ended app/tier/web.1 shutdown | leader | running app/tier/web.1" +
			" | cancel | finish | scale 4 | finish | = v2 v1 v1 v1 | history 1"},
		"S28 pinned child on a drained node": {pinned, "drain n1 | ended app/db error | finish | = v1 | restart app/db | = v1:stopping" +
			" | finish | deploy v2 | finish | = v2 | down n1 | finish | = v2:pending | nodes n1 | finish | = v2"},
		"S28 pinned child in a subtree": {`{"id": "tier", "supervisor": {"children": [` + pinned + `]}}`,
			"drain n1 | restart app/tier | finish | = v1"},
		"S28 replica that stayed":   {perNode, "drain n2 | ended app/web.2 error | leader | finish | = v1 v1 v1"},
		"S53 failing replica first": {pair, "ended app/web.2 error | deploy v2 | = v1 v2:restarting"},
		"S53 restart skips stopped": {set, "halt app/web.1 | finish | roll | finish | = v1:stopped v1 v1 | rollout succeeded"},
		"S53 pending replica":       {perNode, "down n3 | deploy v2 | finish | = v2 v2 v2:pending | rollout succeeded"},
		"S54 crash after the turn":  {set, "deploy v2" + replaced + " | ended app/web.1 error | finish | = v1 v1 v1 | rollout failed"},
		"S54 routed replicas are monitored together": {routed, "deploy v2 | finish | advance 9s | = v2 v2 v1 | advance 1s | finish" +
			" | = v2 v2 v2 | advance 9s | rollout running | advance 1s | rollout succeeded"},
		"S54 crash after the last turn": {routed, "deploy v2 | finish | advance 10s | finish | advance 9s | ended app/web.3 error" +
			" | finish | = v2 v2 v1 | rollout failed | history 1"},
		"S54 single routed child": {routedAlone, "deploy v2 | finish | advance 5s | ended app/web error" +
			" | finish | = v1 | rollout failed | mixed false"},
		"S54 monitored child exits normally": {routedAlone, "deploy v2 | finish | ended app/web normal | finish | = v1 | rollout failed"},
		"S54 monitored restart":              {routedAlone, "roll | finish | advance 5s | ended app/web error | rollout failed"},
		"S54 monitored subtree": {`{"id": "tier", "supervisor": {"children": [` + routedAlone + `]}}`,
			"deploy v2 | finish | rollout running | ended app/tier/web error | finish | = v1 | rollout failed"},
		"S54 monitor is off": {web + `, "route": "shop.test", "update": {"monitor": "0s"}}`, "deploy v2 | finish | rollout succeeded"},
		"S54 monitor without a route": {web + `, "update": {"monitor": "1m"}}`, "deploy v2 | finish | advance 1m | finish | advance 59s" +
			" | rollout running | advance 1s | rollout succeeded"},
		"S54 scaling is not monitored": {routed, "scale 4 | finish | rollout succeeded | scale 2 | finish | rollout succeeded"},
		"S54 old replicas back off": {set, "deploy v2 | ended app/web.2 error | ended app/web.3 error" +
			" | = v1:stopping v1:backoff v1:backoff | finish | = v2 v2 v2"},
		"S54 broken program": {set, "roll" + stopped + strings.Repeat(" | initfailed app/web.1 no | advance 1s | leader", 3) +
			" | = v1:restarting v1 v1 | rollout failed"},
		"S55 cancel":            {set, "deploy v2" + stopped + " | cancel | = v2:stopping v1 v1 | finish | = v1 v1 v1 | rollout cancelled"},
		"S55 previous manifest": {set, "deploy v2" + stopped + " | deploy v1 | = v2:stopping v1 v1 | finish | = v1 v1 v1"},
		"S55 others queue":      {set, "deploy v2" + stopped + " | deploy v3 | = v2:restarting v1 v1 | finish | = v3 v3 v3"},
		"S56 subtree":           {nested, "deploy v2 | = v1:stopping v1 v1 | finish | restart app/tier | finish | = v2 v2 v2"},
		"S57 job first": {migrated, "deploy v2 | leader | = v2:restarting v1 v1 v1 | ended app/job normal" +
			" | = v2:exited v1:stopping v1 v1"},
		"S57 job fails":         {migrated, "deploy v2 | leader | initfailed app/job no | = v1:exited v1 v1 v1 | rollout failed"},
		"S57 cancel awaits job": {migrated, "deploy v2 | leader | cancel | ended app/job normal | = v2:exited v1 v1 v1 | rollout cancelled"},
		"S57 recovery during job": {migrated, "deploy v2 | leader | ended app/web.1 error | advance 1s | leader | running app/web.1" +
			" | = v2:restarting v1 v1 v1"},
		"S57 stopped dependency": {withDB, "halt app/db | finish | deploy v2 | = db:stopped v1 v1 v1 | rollout failed"},
		"S58 reserved place":     {perNode, "down n3 | roll | finish | = v1 v1 v1:pending | rollout succeeded"},
		"S58 drained node":       {perNode, "drain n2 | deploy v2 | finish | = v2 v2 v2 | rollout succeeded"},
	} {
		t.Run(name, func(t *testing.T) {
			p, start := newPlayer(t, format.Version), "nodes n1 n2 n3 | deploy v1 | "
			if c.children == migrated {
				start += "leader | = v1:starting v1:starting v1:starting v1:starting | ended app/job normal | "
			}
			var refusal *sup.Problem
			for order := range strings.SplitSeq(start+"finish | advance 1m | "+c.script, " | ") {
				switch verb, rest, _ := strings.Cut(order, " "); verb {
				case "deploy":
					p.ask(Command{ApplyManifest: &ApplyManifest{Spec: deployment(t, c.children, rest)}})
				case "force":
					p.ask(Command{ApplyManifest: &ApplyManifest{Spec: deployment(t, c.children, rest), Force: true}})
				case "shrink":
					p.ask(Command{ApplyManifest: &ApplyManifest{Spec: deployment(t, strings.Replace(pair, "2", rest, 1), "v1")}})
				case "rename":
					p.ask(Command{ApplyManifest: &ApplyManifest{Spec: deployment(t, strings.NewReplacer(`"count": 2`, `"count": `+rest, "web", "www").Replace(c.children), "v1")}})
				case "unresponsive":
					p.unresponsive = &Unresponsive{}
					for n := range strings.FieldsSeq(rest) {
						p.unresponsive.Nodes = append(p.unresponsive.Nodes, sup.NodeName(n))
					}
					p.apply()
				case "elect":
					p.unresponsive = nil
					p.apply(Command{Establish: &Establish{Term: 2, Leader: "n3"}})
				case "scale":
					scale := &Scale{Set: key("app", "web")}
					if scale.Count, _ = strconv.Atoi(rest); c.children == nested {
						scale.Set.Supervisor = "app/tier"
					}
					var apply *ApplyManifest
					if apply, refusal = resolveScale(p.s, scale); refusal == nil {
						p.ask(Command{ApplyManifest: apply})
					}
				case "refused":
					p.want(fmt.Sprint("refusal ", refusal), refusal != nil && strings.Contains(refusal.Detail, rest), "true")
				case "history":
					p.want("revisions", len(p.revisions("app")), rest)
				case "done":
					p.want("done", p.s.Supervisor("app").Rollout.Done, rest)
				case "mixed":
					info, _ := p.s.Info("app")
					p.want("mixed", info.MixedVersions, rest)
				case "roll":
					p.ask(Command{RollingRestart: &RollingRestart{Supervisor: "app"}})
				case "cancel":
					p.ask(Command{CancelRollout: &CancelRollout{Supervisor: "app"}})
				case "=":
					p.want("children", strings.Join(p.versions("app"), " "), rest)
				case "rollout":
					p.want("rollout", p.s.Supervisor("app").Rollout.Status, rest)
				default:
					p.do(order)
				}
				p.reboot()
			}
		})
	}
}

func TestChildThatFitsNowhereElseRestartsOnDrainedNode(t *testing.T) {
	p := newPlayer(t, format.Version)
	r := p.registration("n1")
	r.Tags = []Tag{{Key: CapacityTag, Value: "2147483648"}}
	p.apply(Command{Register: r})
	p.ask(Command{ApplyManifest: &ApplyManifest{Spec: deployment(t, `{"id": "db", "command": "/$V", "reserve": {"memory": "1GiB"}}`, "v1")}})
	p.run("finish | nodes n2 | drain n1 | leaderless | ended app/db error")
	p.want("reason against n1", p.s.Ineligible(p.s.Child(key("app", "db")), p.s.Node("n1")), "")
}

func parseJSON[T any](t *testing.T, text string) (v T) {
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatalf("parsing %s: %v", text, err)
	}
	return v
}
