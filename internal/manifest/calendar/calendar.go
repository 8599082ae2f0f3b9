// Package calendar computes the times of scheduled runs. It reads no clock.
//
// Cron expressions follow Vixie cron. The cron library evaluates them only in UTC, on local
// date-times, and this package maps the results to a time zone: a local time that occurs twice runs
// at its first occurrence, and one that is skipped runs when the gap ends.
package calendar

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // for hosts without a zone database

	cron "github.com/netresearch/go-cron"
)

// BeingCreated is the recorded cause of the times that pass between the creation of a schedule and its first cursor.
// It is part of the replicated state, so it must not change.
const BeingCreated = "the schedule was being created"

// Cursor is a position in a calendar. Comparing instants alone would run 02:30 twice in autumn, or
// 09:00 twice under two leaders with different zone data.
type Cursor struct {
	At    int64 // Unix milliseconds
	Local int64 // the local date-time read as UTC, in Unix milliseconds; 0 unless it is a cron calendar
}

// Calendar is a sequence of scheduled times.
type Calendar struct {
	every, once int64
	cron        *cron.SpecSchedule
	zone        *time.Location
	grace       time.Duration // replaces Grace unless it is 0
}

// Every returns the multiples of d since the Unix epoch. d must be at least a millisecond.
func Every(d time.Duration) Calendar { return Calendar{every: d.Milliseconds(), zone: time.UTC} }

// Once returns a calendar with a single time.
func Once(t time.Time) Calendar { return Calendar{once: t.UnixMilli(), zone: t.Location()} }

// MaxExpression bounds a cron expression, in bytes.
const MaxExpression = 512

var parser = cron.MustNewParser(cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor |
	cron.DowOrDom | cron.StepWildcard | cron.LenientSteps | cron.StrictDays)

var fieldNames = []string{"minute", "hour", "day of month", "month", "day of week"}

// extendedSyntax matches the last day, the nearest weekday and the nth weekday of Quartz.
var extendedSyntax = regexp.MustCompile(`(?i)#|((^|[\d,])LW?|\dW)($|[,-])`)

// Cron parses a five-field expression or a descriptor such as @daily.
func Cron(expr string, zone *time.Location) (Calendar, error) {
	if len(expr) > MaxExpression {
		return Calendar{}, fmt.Errorf("the expression is longer than %d bytes", MaxExpression)
	}
	fields := strings.Fields(expr)
	expr = strings.Join(fields, " ")
	descriptor := strings.HasPrefix(expr, "@")
	switch {
	case strings.Contains(expr, "="):
		return Calendar{}, errors.New("a zone prefix is not supported; set time_zone instead")
	case !descriptor && len(fields) != len(fieldNames):
		return Calendar{}, fmt.Errorf("expected 5 fields (%s), got %d; for intervals under a minute use every",
			strings.Join(fieldNames, ", "), len(fields))
	}
	parsed, err := parser.Parse(expr)
	spec, ok := parsed.(*cron.SpecSchedule)
	if err == nil && ok {
		if !descriptor { // the library also takes "1,*" for a wildcard
			spec.Dom, spec.Dow = wildcardIfLeading(spec.Dom, fields[2]), wildcardIfLeading(spec.Dow, fields[4])
		}
		c := Calendar{cron: spec, zone: zone}
		if !c.nextLocal(time.Unix(0, 0).UTC()).IsZero() {
			return c, nil
		}
	}
	if descriptor {
		return Calendar{}, fmt.Errorf("%q is not supported; use @hourly, @daily, @weekly, @monthly, @yearly, or the field every", expr)
	}
	for i, field := range fields { // the library does not say which field is wrong
		alone := strings.Repeat("* ", i) + field + strings.Repeat(" *", len(fields)-i-1)
		if _, err := parser.Parse(alone); err != nil {
			if extendedSyntax.MatchString(field) { // the library would advise one of its own options
				err = errors.New(
					"the symbols L, W and # are not supported; run on every possible day, as with 28-31, and let the job check the date")
			}
			return Calendar{}, fmt.Errorf("invalid %s %q: %w", fieldNames[i], field, err)
		}
	}
	return Calendar{}, fmt.Errorf("day of month %q never occurs in month %q", fields[2], fields[3])
}

// wildcardIfLeading clears the library's wildcard flag of a day field that does not start with one.
func wildcardIfLeading(days uint64, field string) uint64 {
	const wildcard = 1 << 63
	if field[0] == '*' || field[0] == '?' {
		return days
	}
	return days &^ wildcard
}

var (
	// zoneName excludes host-specific names, and other spellings of a path, which bounds zones.
	zoneName = regexp.MustCompile(`^[A-Z][\w+-]{0,31}(/[A-Z][\w+-]{0,31}){0,2}$`)
	zones    sync.Map // name to *time.Location
)

// Zone loads an IANA time zone. The empty name means UTC.
func Zone(name string) (*time.Location, error) {
	if zone, ok := zones.Load(name); ok {
		return zone.(*time.Location), nil
	}
	if name == "" || name != "Local" && zoneName.MatchString(name) {
		if zone, err := time.LoadLocation(name); err == nil {
			zones.Store(name, zone)
			return zone, nil
		}
	}
	return nil, fmt.Errorf("unknown time zone %.64q; use an IANA name such as Europe/Berlin or UTC", name)
}

// Time returns the instant of a cursor in the calendar's zone.
func (c Calendar) Time(at Cursor) time.Time { return time.UnixMilli(at.At).In(c.zone) }

// Advance returns a cursor that covers both from and everything up to now. During the second pass
// of a repeated hour, that includes the whole hour.
func (c Calendar) Advance(from Cursor, now int64) Cursor {
	from.At = max(from.At, now)
	if c.cron != nil {
		t := c.Time(from)
		from.Local = max(from.Local, c.local(t).UnixMilli())
		if start, _ := t.ZoneBounds(); !start.IsZero() {
			from.Local = max(from.Local, c.local(start.Add(-time.Second)).UnixMilli())
		}
	}
	return from
}

// Next returns the first scheduled time after a cursor, or false if there is none.
func (c Calendar) Next(after Cursor) (Cursor, bool) {
	switch {
	case c.every > 0:
		return Cursor{At: (after.At/c.every + 1) * c.every}, true
	case c.cron == nil:
		return Cursor{At: c.once}, c.once > after.At
	}
	const allHours = 1<<24 - 1
	// Each iteration covers one period of constant UTC offset.
	for t := c.Time(after).Truncate(time.Second).Add(time.Second); ; {
		from := time.UnixMilli(after.Local).UTC()
		if c.cron.Hour&allHours == allHours { // such jobs also run during a repeated hour
			from = c.local(t).Add(-time.Second)
		}
		local := c.nextLocal(from)
		if local.IsZero() {
			return Cursor{}, false
		}
		at := t.Add(max(local.Sub(c.local(t)), 0))
		_, end := t.ZoneBounds()
		if !end.IsZero() && !end.After(t) { // ZoneBounds stalls on the last day of a leap year
			end = t.Add(time.Hour)
		}
		if end.IsZero() || at.Before(end) {
			return Cursor{at.UnixMilli(), c.local(at).UnixMilli()}, true
		}
		t = end
	}
}

// nextLocal extends the library's five-year horizon: February 29 can take 40 years to fall on a
// given weekday.
func (c Calendar) nextLocal(after time.Time) (next time.Time) {
	for years := 0; next.IsZero() && years <= 40; years += 4 {
		next = c.cron.Next(after.AddDate(years, 0, 0))
	}
	return next
}

func (c Calendar) local(t time.Time) time.Time {
	_, offset := t.In(c.zone).Zone()
	return t.UTC().Add(time.Duration(offset) * time.Second)
}

// Grace is how late a run may begin if missed times are skipped.
const Grace = time.Minute

// WithGrace returns a calendar whose Due uses d instead of Grace.
func (c Calendar) WithGrace(d time.Duration) Calendar {
	c.grace = d
	return c
}

// Due returns the time to run for the period from a cursor to now, and the first time in that period
// that does not run. Either is 0 if there is none. The cost does not depend on the period's length.
func (c Calendar) Due(from Cursor, now int64, skipMissed bool) (due, missed int64) {
	next, ok := c.Next(from)
	if oldest := now - cmp.Or(c.grace, Grace).Milliseconds(); ok && skipMissed && next.At <= oldest {
		missed = next.At
		next, ok = c.Next(c.Advance(from, oldest))
	}
	if !ok || next.At > now {
		return 0, missed
	}
	if second, ok := c.Next(next); ok && missed == 0 && second.At <= now {
		missed = second.At
	}
	return next.At, missed
}
