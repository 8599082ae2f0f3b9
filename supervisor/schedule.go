package supervisor

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/supnode/supnode/internal/manifest/calendar"
)

// Schedule runs a worker at set times instead of continuously. Exactly one of Cron, Every and At
// must be set. Each scheduled time begins at most one run, even across leader changes.
type Schedule struct {
	Cron     string        `json:"cron,omitempty" doc:"Five-field cron expression, or @hourly, @daily, @weekly, @monthly or @yearly." cbor:"1,keyasint,omitempty"`
	Every    Duration      `json:"every,omitempty" doc:"Interval of at least 1s. Runs are due at its multiples since the Unix epoch." cbor:"2,keyasint,omitempty"`
	At       string        `json:"at,omitempty" doc:"Time of a single run, in RFC 3339 format." cbor:"3,keyasint,omitempty"`
	TimeZone string        `json:"time_zone,omitempty" doc:"IANA time zone of the cron expression. Default: UTC." cbor:"4,keyasint,omitempty"`
	Missed   MissedPolicy  `json:"missed,omitempty" enum:"once,skip" doc:"After an outage, once (the default) makes up for the missed times with one run; skip drops times more than a minute old." cbor:"5,keyasint,omitempty"`
	Overlap  OverlapPolicy `json:"overlap,omitempty" enum:"skip,wait" doc:"If a run is still active, skip (the default) drops the new time; wait queues the newest one." cbor:"6,keyasint,omitempty"`
	Timeout  Duration      `json:"timeout,omitempty" doc:"Limit on a whole run, including retries and waiting for a node. Default: none." cbor:"7,keyasint,omitempty"`
	Retries  int           `json:"retries,omitempty" doc:"Further attempts after a failure or a node loss: 0 (the default) to 10." cbor:"8,keyasint,omitempty"`

	Jitter        Duration `json:"jitter,omitempty" doc:"Delays every run by the same amount below this one, which depends on the child's name. At most 24h." cbor:"260,keyasint,omitempty" since:"4"`
	StartDeadline Duration `json:"start_deadline,omitempty" doc:"A run that cannot start within this time of being due is recorded as missed. Default: 1m with missed: skip, otherwise none." cbor:"261,keyasint,omitempty" since:"4"`
}

// MissedPolicy selects what happens to times that passed while the cluster had no leader.
type MissedPolicy string

// OverlapPolicy selects what happens to a time that is due while a run is active.
type OverlapPolicy string

// The policies of a Schedule. MissedOnce and OverlapSkip are the defaults.
const (
	MissedOnce  MissedPolicy  = "once"
	MissedSkip  MissedPolicy  = "skip"
	OverlapSkip OverlapPolicy = "skip"
	OverlapWait OverlapPolicy = "wait"
)

// Limits on a Schedule.
const (
	maxRetries    = 10
	maxJitter     = Duration(24 * time.Hour)
	maxRunTimeout = Duration(366 * 24 * time.Hour)
)

// normalized clears explicit defaults, so that writing them out is not a change.
func (s Schedule) normalized() *Schedule {
	if s.TimeZone == "UTC" && s.Cron != "" {
		s.TimeZone = ""
	}
	if s.Missed == MissedOnce {
		s.Missed = ""
	}
	if s.Overlap == OverlapSkip {
		s.Overlap = ""
	}
	if s.Timeout == Infinity {
		s.Timeout = 0
	}
	if s.StartDeadline == Infinity && s.Missed == "" {
		s.StartDeadline = 0
	}
	return &s
}

// Delay returns the part of Jitter by which the runs of child k follow their scheduled times. All
// replicas must compute the same value, so the formula cannot change.
func (s Schedule) Delay(k Key) time.Duration {
	limit := s.Jitter.Std().Milliseconds()
	if limit <= 0 {
		return 0
	}
	sum := sha256.Sum256([]byte(k.String()))
	return time.Duration(binary.BigEndian.Uint64(sum[:])%uint64(limit)) * time.Millisecond
}

// StartWithin returns how long after it is due a run may still start, or 0 if there is no limit.
func (s Schedule) StartWithin() time.Duration {
	if s.StartDeadline == 0 && s.Missed == MissedSkip {
		return calendar.Grace
	}
	return s.StartDeadline.Std()
}

// String describes the timing fields, such as "every 15m0s".
func (s Schedule) String() string {
	switch {
	case s.Every != 0:
		return "every " + s.Every.String()
	case s.At != "":
		return "at " + s.At
	case s.TimeZone != "":
		return s.Cron + " (" + s.TimeZone + ")"
	}
	return s.Cron
}

// Calendar parses the timing fields for supnode's own packages. Applications use Next.
func (s Schedule) Calendar() (calendar.Calendar, *FieldError) {
	invalid := func(field, format string, args ...any) (calendar.Calendar, *FieldError) {
		return calendar.Calendar{}, &FieldError{Location: "schedule" + field, Message: fmt.Sprintf(format, args...)}
	}
	switch cron, every, at := s.Cron != "", s.Every != 0, s.At != ""; {
	case cron && (every || at), !cron && every == at:
		return invalid("", "set exactly one of cron, every and at")
	case !cron && s.TimeZone != "":
		return invalid(".time_zone", "time_zone applies only to cron")
	case every && (s.Every < Of(time.Second) || s.Every%Of(time.Millisecond) != 0):
		return invalid(".every", "invalid interval %s; use at least 1s, in whole milliseconds", s.Every)
	case every:
		return calendar.Every(s.Every.Std()), nil
	case at:
		t, err := time.Parse(time.RFC3339, s.At)
		if err != nil || len(s.At) > len(time.RFC3339Nano) || t.UTC().Year() > 9999 {
			return invalid(".at", "%.64q is not an RFC 3339 time, such as 2030-01-31T02:30:00Z", s.At)
		}
		return calendar.Once(t), nil
	}
	zone, err := calendar.Zone(s.TimeZone)
	if err != nil {
		return invalid(".time_zone", "%s", err)
	}
	c, err := calendar.Cron(s.Cron, zone)
	if err != nil {
		return invalid(".cron", "%s", err)
	}
	return c, nil
}

// Next returns up to n scheduled times after t, in the schedule's zone. An invalid schedule has none.
func (s Schedule) Next(t time.Time, n int) (times []time.Time) {
	c, invalid := s.Calendar()
	if invalid != nil {
		return nil
	}
	for at, ok := c.Next(c.Advance(calendar.Cursor{}, t.UnixMilli())); ok && len(times) < n; at, ok = c.Next(at) {
		times = append(times, c.Time(at))
	}
	return times
}

// WarningsAt returns Warnings, followed by one for each single run whose time has passed.
func (s Spec) WarningsAt(now time.Time) []string {
	warnings := s.Warnings()
	for i := range s.Children {
		if c := &s.Children[i]; c.Schedule != nil && c.Schedule.At != "" && len(c.Schedule.Next(now, 1)) == 0 {
			warnings = append(warnings, fmt.Sprintf("schedule.at of %q is in the past, so no run will be scheduled", c.ID))
		}
	}
	return warnings
}

// ScheduleConflict explains why a supervisor with this manifest at the given depth cannot have
// scheduled children, or returns "". Group restarts would launch them, and subtree restarts would
// forget which times have run.
func (s Spec) ScheduleConflict(depth int) string {
	if depth > 1 || s.Strategy != "" && s.Strategy != OneForOne {
		return "a scheduled child must be directly under a top-level one_for_one supervisor"
	}
	return ""
}

func (v *validator) scheduleAllowed(at string, s Spec, c *ChildSpec) {
	if c != nil && c.Schedule != nil && s.ScheduleConflict(v.depth) != "" {
		v.add(at+"schedule", "%s", s.ScheduleConflict(v.depth))
	}
}

func (v *validator) schedule(at string, c ChildSpec) {
	if c.Schedule == nil {
		return
	}
	s := c.Schedule.normalized()
	if _, e := s.Calendar(); e != nil {
		v.add(at+e.Location, "%s", e.Message)
	}
	for _, rule := range []struct {
		broken         bool
		field, message string
	}{
		{s.Missed != "" && s.Missed != MissedSkip, "schedule.missed", "use once or skip"},
		{s.Overlap != "" && s.Overlap != OverlapWait, "schedule.overlap", "use skip or wait"},
		{s.Timeout < 0 || s.Timeout > maxRunTimeout, "schedule.timeout", "use a positive duration of at most a year"},
		{s.Jitter < 0 || s.Jitter > maxJitter, "schedule.jitter", "use a positive duration of at most 24h"},
		{
			s.StartDeadline != 0 && s.StartDeadline < Of(time.Second) || s.StartDeadline > maxRunTimeout,
			"schedule.start_deadline", "use a duration between 1s and a year",
		},
		{s.Retries < 0 || s.Retries > maxRetries, "schedule.retries", "must be between 0 and 10"},
		{c.Restart != "", "restart", "a scheduled child is not restarted; use schedule.retries instead"},
		{c.Significant, "significant", "a scheduled child cannot be significant"},
		{c.SurvivesDisconnect(), "on_disconnect", "keep cannot be combined with schedule"},
		{c.Update != nil, "update", "a scheduled child is not rolled out; a change applies to its next run"},
		{len(c.After) > 0, "after", "a scheduled child cannot have dependencies"},
	} {
		if rule.broken {
			v.add(at+rule.field, "%s", rule.message)
		}
	}
}
