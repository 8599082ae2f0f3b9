package findings

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

func TestAgentsThatStayOffMakeOneProblem(t *testing.T) {
	// In a script, +NAME starts an agent, -NAME stops it, !NAME drains it, and a duration passes.
	for name, c := range map[string]struct{ script, want string }{
		"reboots":               {"+a1 2h -a1 50s", ""},
		"stays off":             {"+a1 2h -a1 1m", "agent a1 has stopped"},
		"returns":               {"+a1 2h -a1 1h +a1", ""},
		"was drained":           {"+a1 2h !a1 -a1 1h", ""},
		"is forgotten":          {"+a1 2h -a1 24h", ""},
		"many":                  {"+a +b +c +d +e +f +g 1s -a -b -c -d -e -f -g 1m", "agents a, b, c, d, e and 2 more have stopped"},
		"only its peer returns": {"+a1 +a2 2h -a1 -a2 30s +a2 1m", "agent a1 has"},
		"its peer is younger":   {"+a1 1m +a2 1m -a1 1m", "agent a1 has"},
		"is replaced later":     {"+a1 2h -a1 5m +a2", ""},
		"is replaced first":     {"+a1 2h +a2 5m -a1 1h", ""},
		"is replaced often":     {"+a1 2h -a1 1s +a2 2h -a2 1s +a3 2h +a4 1s -a3 1h", ""},
		"one of two replaced":   {"+a1 +a2 2h -a1 1s -a2 1s +a3 1m", "agent a2 has"},
		"its replacement stops": {"+a1 2h -a1 1s +a2 1m -a2 1m", "agent a2 has"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, watcher := fsm.New(), new(agentWatcher)
				do := func(cmd fsm.Command) {
					s.Apply(s.Index()+1, fsm.Entry{Wall: time.Now().UnixNano(), Commands: []fsm.Command{cmd}})
				}
				do(fsm.Command{Bootstrap: &fsm.Bootstrap{Cluster: "c", Version: format.Version}})
				do(fsm.Command{Establish: &fsm.Establish{Term: 2, Leader: "n1"}})
				for word := range strings.FieldsSeq(c.script) {
					name, session := sup.NodeName(word[1:]), sup.Session{}
					if n := s.Node(name); n != nil {
						session = n.Session
					}
					switch word[0] {
					case '+':
						do(fsm.Command{Register: &fsm.Register{Node: name, ID: word, Addr: "127.0.0.1:7102", Level: format.Version, Replaces: session}})
					case '-':
						do(fsm.Command{Left: &fsm.Left{Node: name, Session: session}})
					case '!':
						do(fsm.Command{Drain: &fsm.Drain{Node: name}})
					default:
						d, _ := time.ParseDuration(word)
						time.Sleep(d)
					}
					watcher.find(s)
				}
				expectOne(t, watcher.find(s), c.want)
				expectOne(t, new(agentWatcher).find(s), c.want) // as a new leader does
			})
		})
	}
}
