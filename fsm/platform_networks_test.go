package fsm

import (
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
)

func TestSiblingIsSettledUnlessItIsStartedOrReplaced(t *testing.T) {
	const (
		db       = `{"id": "db", "command": "/$V", "port": 1, "backoff": {}`
		other    = `{"id": "other", "command": "/v1", "restart": "transient", "backoff": {}, "max_retries": 0, "ready": {"exit": true}}`
		replaced = "finish | deploy v2 | = starting | ended app/db shutdown | = starting | leader | = starting"
	)
	for name, c := range map[string]struct{ children, script string }{
		"first start":       {db + "}", "= starting | finish | = launched"},
		"deploy":            {db + "}", replaced + " | finish | = launched"},
		"restart":           {db + "}", "finish | restart app/db | = starting | finish | = launched"},
		"lost node":         {db + "}", "finish | nodes n2 | down n1 | = starting"},
		"no replicas":       {db + `, "count": 0}`, "finish | = settled"},
		"no node":           {db + `, "selector": {"node": "n9"}}`, "finish | = settled"},
		"crash loop":        {db + "}", "finish | ended app/db error | = settled | advance 1s | leader | = settled | finish | = settled"},
		"corrected crash":   {db + "}", "finish | ended app/db error | deploy v2 | = starting"},
		"failed start":      {db + "}", "initfailed app/db refused | = settled | advance 1m | leader | = settled"},
		"finished":          {db + `, "restart": "transient"}`, "finish | ended app/db normal | = settled"},
		"failed dependency": {other + "," + db + `, "after": ["other"]}`, "= starting | initfailed app/other no table | = settled"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlayer(t, format.Version)
			for order := range strings.SplitSeq("nodes n1 | deploy v1 | "+c.script, " | ") {
				switch verb, rest, _ := strings.Cut(order, " "); verb {
				case "deploy":
					p.applyProject(t, c.children, rest)
				case "=":
					got := "settled"
					if sibling := p.s.supervisors.Get("app").network().Siblings[0]; !sibling.Settled {
						got = "starting"
					} else if sibling.LaunchedAt != 0 {
						got = "launched"
					}
					p.want("db", got, rest)
				default:
					p.do(order)
				}
			}
		})
	}
}
