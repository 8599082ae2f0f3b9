package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/client"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// events returns the subjects of one kind of event in the journal.
func events(db store, kind string) (subjects []string) {
	journal, _ := os.ReadFile(db.journalPath()) // it is missing before the first event
	for line := range strings.Lines(string(journal)) {
		if subject, ok := strings.CutPrefix(line, kind+" "); ok {
			subjects = append(subjects, strings.TrimSpace(subject))
		}
	}
	return subjects
}

// isIdle reports whether a scheduled child waits for its next time.
func isIdle(t *testing.T, c *client.Client, id supervisor.ChildID) bool {
	app, err := supervisor.Find(t.Context(), c, "jobs")
	check(t, err)
	child, err := app.Child(t.Context(), id)
	check(t, err)
	return child.Status == supervisor.StatusIdle
}

func TestReportRunsEveryNight(t *testing.T) {
	supnodetest.VirtualTime(t, func(t *testing.T) {
		db := store(t.TempDir())
		first := releases(db)["1"]
		c := supnodetest.Start(t, 3, supnodetest.Behaviors(first.behaviors...))
		check(t, deploy(t.Context(), c.Client(), first.options))
		for night := 1; night <= 2; night++ {
			c.Wait("the report is idle", func() bool { return isIdle(t, c.Client(), "report") })
			c.Advance(24 * time.Hour)
			c.Wait("the report is written", func() bool { return len(events(db, "reported")) == night })
		}
		if period := events(db, "reported")[1]; period != "2000-01-01T02:30:00Z/2000-01-02T02:30:00Z" {
			t.Errorf("the second report covers %s", period)
		}
	})
}

func TestReleasesAbortNoJob(t *testing.T) {
	supnodetest.VirtualTime(t, func(t *testing.T) {
		db := store(t.TempDir())
		c := supnodetest.Start(t, 3, supnodetest.Behaviors(releases(db)["1"].behaviors...))
		rollOutReleases(t, db, c.Client(), c.Wait, func(name supervisor.NodeName, version string) {
			check(t, c.Node(name).Leave(t.Context()))
			c.Change(name, func(cfg *node.Config) {
				cfg.Behaviors = actor.NewRegistry()
				cfg.Behaviors.Register(releases(db)[version].behaviors...)
			})
			c.Join(name)
		})
	})
}

// rollOutReleases takes three nodes from release 1 to 3 under load, and checks the journal. install restarts
// a node with another release.
func rollOutReleases(t *testing.T, db store, c *client.Client, wait func(string, func() bool), install func(supervisor.NodeName, string)) {
	ctx := t.Context()
	for _, version := range []string{"1", "2", "3"} {
		if version != "1" {
			for _, name := range []supervisor.NodeName{"n1", "n2", "n3"} {
				begun := len(events(db, "reporting"))
				wait("a report is in progress", func() bool { return len(events(db, "reporting")) > begun })
				install(name, version)
			}
		}
		options := releases(db)[version].options
		options.Children[0].Schedule = &supervisor.Schedule{Every: supervisor.Of(time.Second)}
		check(t, deploy(ctx, c, options))
		wait("every node has its share", func() bool {
			info, _ := c.Supervisor(ctx, "jobs")
			return min(info.ChildrenByNode["n1"], info.ChildrenByNode["n2"], info.ChildrenByNode["n3"]) >= 2
		})
	}
	app, err := supervisor.Find(ctx, c, "jobs")
	check(t, err)
	check(t, app.StopChild(ctx, "importer"))
	_, err = app.ControlSchedule(ctx, "report", supervisor.SchedulePause)
	check(t, err)
	orders := 0
	for found, _ := db.has(0); found; found, _ = db.has(orders) {
		orders++
	}
	wait("all work is done", func() bool {
		report, _ := app.Child(ctx, "report")
		return report.Status == supervisor.StatusIdle && len(events(db, "shipped")) >= orders
	})
	checkJournal(t, db, orders)
}

// checkJournal requires that every order and report began once and finished.
func checkJournal(t *testing.T, db store, orders int) {
	begun, shipped := events(db, "shipping"), events(db, "shipped")
	if orders < partitions || len(begun) != orders {
		t.Errorf("%d jobs began for %d orders", len(begun), orders)
	}
	for order := range orders {
		if !slices.Contains(shipped, fmt.Sprint(order)) {
			t.Errorf("order %d was lost", order)
		}
	}
	runs, periods := events(db, "reporting"), events(db, "reported")
	if len(runs) != len(periods) {
		t.Fatalf("%d reports began and %d finished", len(runs), len(periods))
	}
	for i := 1; i < len(runs); i++ {
		if runs[i] <= runs[i-1] || periods[i] != runs[i-1]+"/"+runs[i] {
			t.Errorf("the report for %s followed that for %s", periods[i], periods[i-1])
		}
	}
	t.Logf("%d orders and %d reports", orders, len(runs))
}
