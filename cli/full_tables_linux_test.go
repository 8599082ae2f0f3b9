//go:build integration

package cli_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/supnode/supnode/client"
	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
)

// In time, every cluster drops old events, revisions, runs, ended children and stopped supervisors.
func TestCommandsWorkWhenTheHistoriesAreFull(t *testing.T) {
	t.Parallel()
	h := newTestHost(t)
	config := h.config(1, 1, "")
	h.must(cluster.Configure(config, "cluster: {event_history: 64KiB, lease_ttl: 10s}"))
	_, until := h.start(config)
	until("READY=1")
	run := func(want, command string) error {
		verb, program, found := strings.Cut(command, " -- ")
		if verb += " --addr " + h.addr(11); found {
			verb += " -- " + program
		}
		return h.run(want, verb)
	}
	c, err := client.New(client.Config{Addrs: []string{h.addr(11)}})
	h.must(err)
	defer c.Close()
	ctx := t.Context()
	var fill sync.WaitGroup
	defer fill.Wait()
	repeat := func(workers, times int, f func(i int) error) {
		for w := range workers {
			fill.Go(func() {
				for i := w; i < times && !t.Failed(); i += workers {
					if err := f(i); err != nil {
						t.Error(err)
					}
				}
			})
		}
	}
	apply := func(name, text string) error { return run("0", "apply --watch 0 "+h.write(name+".yaml", text)) }
	h.must(apply("jobs", `{name: jobs, children: [{id: cron, command: /bin/echo, args: [tick], schedule: {cron: "@yearly"}}]}`))
	repeat(50, fsm.MaxStopped+1, func(i int) error {
		s, err := c.StartSupervisor(ctx, sup.Spec{Name: sup.Name(fmt.Sprint("stopped-", i))})
		if err != nil {
			return err
		}
		return c.StopSupervisor(ctx, s, strings.Repeat(string(s), 20))
	})
	repeat(1, fsm.MaxRevisions+1, func(i int) error {
		return apply("app", fmt.Sprintf(`{name: app, children: [{id: web, command: /bin/sleep, args: ["%d"]}]}`, 1000+i))
	})
	h.must(apply("short", fmt.Sprintf(`{name: short, children: [{id: c, count: %d, restart: temporary, command: /bin/true}]}`, fsm.MaxEnded+1)))
	for range fsm.MaxRuns {
		await.Nil(t, "the end of the previous run", func() error {
			_, err := c.ControlSchedule(ctx, sup.Key{Supervisor: "jobs", Child: "cron"}, sup.ScheduleRun)
			return err
		})
	}
	await.Nil(t, "one more run", func() error { return run("0", "schedules run jobs/cron --wait") })
	fill.Wait()
	h.must(run("1 .*no longer", "events --since 1"))

	for _, c := range [][2]string{
		{"0 .*hello\n.*exited: normal", "run job --wait -- /bin/echo hello"},
		{"1 .*job failed", "run job --wait -- /bin/false"},
		{"0 .*tick\n.*succeeded", "schedules run jobs/cron --wait"},
		{"0 .*job", "events"}, {"0 .*job", "events --since 1h"}, {"0 .*continuing from.*job", "events --since 999999"},
		{"0 .*succeeded", "schedules history jobs/cron"}, {"0 .*tick", "logs jobs/cron"},
		{"0", "sup history app"}, {"0", "sup rollback app 10 --watch 0"}, {"0 .*web", "ps"}, {"0 .*app", "sup list"},
		{"0 .*c.100", "children list short --status ended"}, {"0", "status"}, {"0", "cluster show"},
		{"0", "sup stop app"}, {"0", "sup resume app"}, {"0", "snapshot save " + h.dir + "/backup"},
	} {
		if err := run(c[0], c[1]); err != nil {
			t.Error(err)
		}
	}
	var first uint64
	if err := c.Follow(ctx, 0, func(e sup.Event) error { first = e.ID; return context.Canceled }); first <= 1 {
		t.Errorf("the client follows from event %d: %v", first, err)
	}
	if last, err := c.LastEvent(ctx); last <= first {
		t.Errorf("the last event is %d: %v", last, err)
	}
}
