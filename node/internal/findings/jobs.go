package findings

import (
	"sync"
	"time"

	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// jobProblems returns the problems of scheduled jobs by their kind.
func jobProblems(schedules []sup.ScheduleInfo) map[*health.Kind][]service.Problem {
	found := map[*health.Kind][]service.Problem{}
	for _, s := range schedules {
		add := func(kind *health.Kind, fault string) {
			name := sup.Key{Supervisor: s.Supervisor, Child: s.Child}.String()
			found[kind] = append(found[kind], service.WorkloadProblem(s.Supervisor, "job %s: %s", name, fault).About(name))
		}
		if s.Failure != "" {
			add(health.JobFailed, "last run "+s.Failure)
		}
		switch {
		case s.Blocked != "":
			add(health.JobBlocked, "blocked: "+s.Blocked)
		case s.Status == sup.StatusPending:
			add(health.JobWaiting, "waiting: "+s.Waiting)
		case s.Overdue > 0 && s.Failure == "": // each of the other problems makes a job overdue too
			add(health.JobOverdue, "overdue by "+s.Overdue.String())
		}
	}
	return found
}

// jobsMaxAge covers the calls for the kinds of one listing.
const jobsMaxAge = 200 * time.Millisecond

// jobFinder shares the result of jobProblems, which needs the next time of every schedule, among its kinds.
type jobFinder struct {
	schedules func() []sup.ScheduleInfo

	mu    sync.Mutex // guards the rest
	index uint64
	until time.Time
	found map[*health.Kind][]service.Problem
}

// find returns the problems in the state with the given index, or in a later one.
func (f *jobFinder) find(index uint64) map[*health.Kind][]service.Problem {
	f.mu.Lock()
	defer f.mu.Unlock()
	if index != f.index || !time.Now().Before(f.until) {
		f.found, f.index, f.until = jobProblems(f.schedules()), index, time.Now().Add(jobsMaxAge)
	}
	return f.found
}
