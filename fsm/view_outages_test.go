package fsm

import (
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

const undone = "apply shop db web | initfailed shop/web password | finish"

func TestFailedStartIsListedForAnHourOrUntilItIsCorrected(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1 | " + undone)
	p.want("at once", p.s.FailedStarts(p.s.Wall()), "[{shop/ its start failed (web: init_failed); see `supnode logs shop`, then apply or remove it}]")
	p.want("after an hour", p.s.FailedStarts(p.s.Wall().Add(time.Hour)), "[]")
	p.run("apply shop db | finish")
	p.want("after a correction", p.s.FailedStarts(p.s.Wall()), "[]")
}

func TestOutages(t *testing.T) {
	const shop = "start shop db web~1m/1m/1h | finish | "
	const gaveUp = "start shop web max=0/5s | finish | ended shop/web error | finish"
	const stopped = "[{shop/ it has stopped (max_restarts_exceeded); see `supnode logs shop`, then apply a correction, resume it with `supnode restart`, or delete it with `supnode rm`}]"
	for name, c := range map[string]struct {
		script string
		later  time.Duration
		want   string
	}{
		"healthy":            {shop + "finish", time.Hour, "[]"},
		"first start":        {"start shop web", time.Hour, "[]"},
		"failed first apply": {undone, 0, "[]"},
		"failed repair":      {gaveUp + " | " + undone, 0, stopped},
		"stopped on purpose": {shop + "halt shop/web | finish", time.Hour, "[]"},
		"stopped supervisor": {shop + "stop shop | finish", time.Hour, "[]"},
		"gave up":            {gaveUp, 0, stopped},
		"one of two crashes": {shop + "ended shop/web error password", 0, "[{shop/web last exit of web: error; see `supnode ps shop`}]"},
		"a command crashes":  {shop + "ended shop/web error", 0, "[{shop/web last exit of web: error; see `supnode logs shop/web`}]"},
		"planned restart":    {shop + "restart shop/db | ended shop/db shutdown", 0, "[]"},
		"slow restart":       {shop + "restart shop/db | ended shop/db shutdown", time.Minute, "[{shop/db db is still starting; `supnode ps shop` shows what it waits for}]"},
		"no node":            {"start shop web@n2 | finish | down n2", 0, "[{shop/web web is pending: no_available_node: n1: the child is pinned to n2; n2: down}]"},
		"a template's child": {"start pool strategy=simple_one_for_one template=w~1m/1m/1h | spawn pool 1 | spawn pool 2 | finish | ended pool/w1 error", 0, "[]"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlayer(t, format.Version)
			p.run("nodes n1 n2 | " + c.script)
			p.want("outages", p.s.Shortfalls(time.Unix(0, p.s.wall).Add(c.later), NoneReady), c.want)
		})
	}
}

func TestShortfallsByExtentWithCausesFirst(t *testing.T) {
	const pool = "start pool strategy=simple_one_for_one template=w~1m/1m/1h | spawn pool 1 | spawn pool 2 | finish | "
	for script, want := range map[string]string{
		pool + "finish":                   "[[] [] []]",
		pool + "ended pool/child_1 error": "[[] [] [pool/]]",
		pool + "restart pool/child_1 | ended pool/child_1 shutdown":         "[[] [] []]",
		pool + "ended pool/child_1 error | ended pool/child_2 error":        "[[pool/] [] []]",
		"start shop web@n1 db@n2 | finish | ended shop/web error | down n2": "[[shop/db shop/web] [] []]",
	} {
		p := newPlayer(t, format.Version)
		p.run("nodes n1 n2 | " + script)
		var got [SomeReady + 1][]sup.Key
		for extent := range SomeReady + 1 {
			for _, o := range p.s.Shortfalls(time.Unix(0, p.s.wall).Add(time.Minute), extent) {
				got[extent] = append(got[extent], o.Service)
			}
		}
		p.want(script, got, want)
	}
}

func TestWaitingChildShowsWhy(t *testing.T) {
	p := newPlayer(t, format.Version)
	expect := func(child sup.Name, want string) {
		t.Helper()
		k, _ := child.Parent()
		if info, _ := p.s.ChildInfo(k); !strings.Contains(info.PendingReason, want) {
			t.Errorf("%s is %s because %q, want %q", k, info.Status, info.PendingReason, want)
		}
	}
	p.run("nodes n1 | start group a b c strategy=one_for_all")
	expect("group/c", "the earlier child a, which is starting")
	p.run("finish | ended group/a error")
	expect("group/a", "its group to stop")

	spec := p.manifest([]string{"start", "shop", "db", "web"}, nil)
	spec.Children[1].After = []sup.ChildID{"db"}
	p.ask(Command{StartSupervisor: &StartSupervisor{Spec: spec.WithDefaults()}})
	expect("shop/web", "its dependency db, which is starting")
}
