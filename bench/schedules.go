package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
)

const (
	idleSchedules = 10_000
	dueSchedules  = 1_000
	idleWindow    = 6 * time.Second
)

func startSchedules(ctx context.Context, s *commandCluster, name string, count int, schedule sup.Schedule) error {
	return s.client.StartSupervisor(ctx, map[string]any{"name": name, "selector": "least_loaded", "children": []any{
		map[string]any{"id": "job", "count": count, "command": sleepProgram, "args": []string{"0"}, "schedule": schedule},
	}}, name)
}

// schedulesIdle compares the leader with itself before the schedules existed, because lease renewals
// also use CPU and write log entries.
func (s *commandCluster) schedulesIdle(ctx context.Context) error {
	baseCores, baseEntries, err := leaderLoad(ctx, s)
	if err != nil {
		return err
	}
	cron := fmt.Sprintf("30 2 1 %d *", time.Now().AddDate(0, 6, 0).Month())
	if err := startSchedules(ctx, s, "idle", idleSchedules, sup.Schedule{Cron: cron, TimeZone: "Europe/Berlin"}); err != nil {
		return err
	}
	cores, entries, err := leaderLoad(ctx, s)
	if err != nil {
		return err
	}
	s.add(emptyCPU, 100*baseCores)
	s.add(scheduleCPU, 100*max(cores-baseCores, 0))
	s.count(scheduleEntries, max(int(entries)-int(baseEntries), 0))
	return nil
}

// leaderLoad lets the cluster settle, then measures the leader over idleWindow.
func leaderLoad(ctx context.Context, s *commandCluster) (cores float64, entries uint64, err error) {
	name, err := s.Leader(ctx)
	if err != nil {
		return 0, 0, err
	}
	pid, _ := s.Node(name).PID()
	sample := func(after time.Duration) (time.Duration, uint64) {
		err = errors.Join(err, cluster.Pause(ctx, after))
		status, statusErr := s.Node(name).Status(ctx)
		cpu, cpuErr := threadTime(pid)
		err = errors.Join(err, statusErr, cpuErr)
		return cpu, status.Applied
	}
	cpu0, index0 := sample(idleWindow / 2)
	cpu1, index1 := sample(idleWindow)
	return float64(cpu1-cpu0) / float64(idleWindow), index1 - index0, err
}

// threadTime returns the CPU time of a process. The 10 ms ticks of /proc/PID/stat are too coarse.
func threadTime(pid int) (total time.Duration, err error) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	for _, f := range files {
		var ns time.Duration
		text, _ := os.ReadFile(f) // the thread may have exited
		_, _ = fmt.Sscan(string(text), &ns)
		total += ns
	}
	if total == 0 {
		return 0, fmt.Errorf("no scheduler statistics for process %d", pid)
	}
	return total, nil
}

func (s *commandCluster) schedulesDue(ctx context.Context) error {
	before, err := s.client.Members(ctx)
	due := time.Now().Add(5 * time.Second).Truncate(time.Second)
	if err = errors.Join(err, startSchedules(ctx, s, "due", dueSchedules, sup.Schedule{At: due.Format(time.RFC3339)})); err != nil {
		return err
	}
	var took []time.Duration
	for len(took) < dueSchedules {
		if time.Since(due) > 2*time.Minute {
			return fmt.Errorf("only %d of %d runs succeeded", len(took), dueSchedules)
		}
		if err := cluster.Pause(ctx, max(time.Until(due), 0)+2*time.Second); err != nil {
			return err
		}
		if took, err = successTimes(ctx, s, "due", due); err != nil {
			return err
		}
	}
	after, err := s.client.Members(ctx)
	if err != nil {
		return err
	}
	lost := 0
	for i, m := range after {
		if m.Status != "up" || m.Incarnation != before[i].Incarnation {
			lost++
		}
	}
	s.time(scheduleBurst, slices.Max(took))
	s.count(scheduleLapses, lost)
	return nil
}

// successTimes returns how long after due each schedule of a supervisor succeeded, if it has.
func successTimes(ctx context.Context, s *commandCluster, name string, due time.Time) (took []time.Duration, err error) {
	for query := (url.Values{"supervisor": {name}}); ; {
		var page struct {
			Schedules []sup.ScheduleInfo
			Next      string
		}
		if _, err := s.client.Do(ctx, http.MethodGet, "/v1/schedules", query, nil, &page, ""); err != nil {
			return nil, err
		}
		for _, i := range page.Schedules {
			if i.LastSuccess != nil {
				took = append(took, i.LastSuccess.Sub(due))
			}
		}
		if query.Set("after", page.Next); page.Next == "" {
			return took, nil
		}
	}
}
