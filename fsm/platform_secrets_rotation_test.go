package fsm

import (
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

// rotated starts the children cache and web, of which web uses a secret, and rotates that secret.
func rotated(t *testing.T, version int, strategy sup.Strategy) (p *player, manifest func(string) Command) {
	const children = `{"id": "cache", "command": "/v0"}, {"id": "web", "command": "/$V", "secrets": {"PW": "db"}}`
	manifest = func(v string) Command {
		m := deployment(t, children, v)
		m.Strategy = strategy
		return Command{ApplyManifest: &ApplyManifest{Spec: m}}
	}
	p = newPlayer(t, version)
	p.run("nodes n1")
	p.ask(Command{PutSecret: &PutSecret{Name: "db", Value: []byte("good")}})
	p.ask(manifest("v1"))
	p.run("finish | advance 1h")
	p.ask(Command{PutSecret: &PutSecret{Name: "db", Value: []byte("typo")}})
	return p, manifest
}

// crashLoop lets web crash more often than the restart intensity of one in five seconds allows.
var crashLoop = strings.Repeat("ended app/web error | finish | advance 1s | finish | ", 3) + "ended app/web error | finish"

func TestBadRotationDoesNotStopSupervisor(t *testing.T) {
	restart := Command{RollingRestart: &RollingRestart{Supervisor: "app", Secret: "db", Healthy: 1e9}}
	for _, strategy := range []sup.Strategy{sup.OneForOne, sup.OneForAll, sup.RestForOne} {
		for _, trigger := range []string{"restart", "crash", "apply"} { // what gives web the new value
			t.Run(string(strategy)+"/"+trigger, func(t *testing.T) {
				p, manifest := rotated(t, format.Version, strategy)
				switch trigger {
				case "restart":
					p.ask(restart)
				case "apply":
					p.ask(manifest("v2"))
					p.run("ended app/web shutdown | leader | initfailed app/web no")
				}
				p.run("finish | " + crashLoop + " | reboot")
				p.want("children", p.versions("app"), "[v0 v1:backoff]")

				p.ask(Command{RevertSecret: &RevertSecret{Name: "db"}})
				p.ask(restart)
				p.run("finish | advance 2s | finish | advance 2s | finish")
				p.wantOutcome("")
				p.want("children", p.versions("app"), "[v0 v1]")
			})
		}
	}
}

func TestCrashesCountOnceRotatedSecretIsProven(t *testing.T) {
	p, _ := rotated(t, format.Version, sup.OneForAll)
	p.run("restart app/web | finish | advance 1m | ended app/web error | finish | ended app/web error | finish")
	p.want("supervisor", p.s.Supervisor("app").Status, "stopped")
}

func TestRotationCountsCrashesBeforeUpgrade(t *testing.T) {
	p, _ := rotated(t, 4, sup.OneForAll)
	p.run("ended app/web error | finish | ended app/web error | finish")
	p.want("supervisor", p.s.Supervisor("app").Status, "stopped")
}
