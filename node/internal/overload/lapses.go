package overload

import (
	"fmt"
	"slices"
	"time"
)

const (
	// A node has a problem while it has had minLapses within lapseMemory.
	minLapses   = 2
	lapseMemory = 15 * time.Minute
	// maxLapses bounds the lapses that are remembered.
	maxLapses = 100

	// From these percentages, the pressure on a resource explains why the node was late. A node that waits for
	// memory also waits for the disk, and a busy host has waiting tasks all the time.
	highMemoryPressure = 20
	highDiskPressure   = 50
	highCPUPressure    = 80
)

// A Reading is what a node has measured at one moment.
type Reading struct {
	Pressure
	Delay time.Duration // the longest scheduling delay within the period that was read

	isLate      bool // Delay was long enough to endanger the lease
	programBusy bool // so was the time that the node waited behind its program's goroutines
}

// Read returns the measurements of the last lease, which ended overdue ago. A delay before that lease
// began cannot explain its end.
func (m *Monitor) Read(overdue time.Duration) Reading {
	if m == nil {
		return Reading{Pressure: Pressure{-1, -1, -1}}
	}
	ttl := m.cfg.TTL()
	delay, turn := m.longest(ttl + max(overdue, 0))
	return Reading{Pressure: m.readPressure(), Delay: delay, isLate: delay >= ttl/4, programBusy: turn >= m.turnLimit()}
}

// LogValues returns the keys and values for a log line.
func (r Reading) LogValues() []any {
	return []any{"scheduling_delay", r.Delay.Round(time.Millisecond), "cpu_pressure", formatPressure(r.CPU),
		"memory_pressure", formatPressure(r.Memory), "disk_pressure", formatPressure(r.Disk)}
}

// Cause returns why the node was late and what helps, or "" if it was not late. Pressure alone is no cause,
// because a node can be punctual on a busy host.
func (r Reading) Cause() string {
	if !r.isLate && !r.programBusy {
		return ""
	}
	late := fmt.Sprintf("it was not scheduled for %s", r.Delay.Round(time.Millisecond))
	switch {
	case r.Memory >= highMemoryPressure:
		return fmt.Sprintf("%s, and its host was short of memory (pressure %.0f%%); "+
			"find the largest command with `supnode top`, and set its limits.memory", late, r.Memory)
	case r.Disk >= highDiskPressure:
		return fmt.Sprintf(
			"%s, and its host waited for a disk (pressure %.0f%%); reduce the load on that disk, or raise lease_ttl",
			late, r.Disk)
	case r.CPU >= highCPUPressure:
		return fmt.Sprintf("%s, and its host was short of CPU time (pressure %.0f%%); "+
			"set limits.cpus for the busiest command, bound the work of a Go program, or raise lease_ttl", late, r.CPU)
	case r.programBusy:
		return late + ", and waited behind the goroutines of its program; limit those that compute at once, or raise lease_ttl"
	}
	return late + "; check whether the process or its virtual machine is paused or throttled, or raise lease_ttl"
}

type lapse struct {
	at              time.Time
	cause           string
	stoppedChildren bool
}

// RecordLapse counts an expired lease once the node has a new one. If the node was not late and the leader
// has changed, the fault was elsewhere, or the servers were restarted. That lapse does not count.
func (m *Monitor) RecordLapse(then Reading, sameLeader, stoppedChildren bool) {
	cause := then.Cause()
	if m == nil || cause == "" && !sameLeader {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lapses = append(m.lapses[max(0, len(m.lapses)+1-maxLapses):], lapse{time.Now(), cause, stoppedChildren})
}

// RepeatedLapses describes the recent lapses if there are several.
func (m *Monitor) RepeatedLapses() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lapses = slices.DeleteFunc(m.lapses, func(l lapse) bool { return time.Since(l.at) > lapseMemory })
	if len(m.lapses) < minLapses {
		return nil
	}
	cause := m.lapses[len(m.lapses)-1].cause
	if cause == "" {
		cause = "it measured no delay of its own; look for a cause on the leader's host and between the hosts, or raise lease_ttl"
	}
	consequence := ""
	if slices.ContainsFunc(m.lapses, func(l lapse) bool { return l.stoppedChildren }) {
		consequence = ", which has stopped children"
	}
	return []string{fmt.Sprintf("it has lost its lease %d times in %.0f minutes%s; the last time, %s",
		len(m.lapses), lapseMemory.Minutes(), consequence, cause)}
}
