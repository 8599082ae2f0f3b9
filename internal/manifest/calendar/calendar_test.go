package calendar

import (
	"strings"
	"testing"
	"time"
)

func cronIn(t *testing.T, expr, zoneName string) Calendar {
	t.Helper()
	zone, err := Zone(zoneName)
	if err != nil {
		t.Fatal(err)
	}
	c, err := Cron(expr, zone)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestNext(t *testing.T) {
	const layout, jan = "01-02T15:04", "2027-01-01T00:00" // in UTC; January 1 is a Friday
	for _, c := range []struct{ expr, zone, from, want string }{
		{"0 0 * * 7", "UTC", jan, "01-03T00:00 01-10T00:00"},
		{"0 0 * * 5-7", "UTC", jan, "01-02T00:00 01-03T00:00 01-08T00:00"},
		{"0 0 * * 0-7", "UTC", jan, "01-02T00:00 01-03T00:00 01-04T00:00"},
		{"0 0 * feb Mon-FRI", "UTC", jan, "02-01T00:00 02-02T00:00"},
		{"*/60 * * * *", "UTC", jan, "01-01T01:00 01-01T02:00"},
		{"0 */24 * * *", "UTC", jan, "01-02T00:00 01-03T00:00"},
		{"5-55/25,09 08 * * *", "UTC", jan, "01-01T08:05 01-01T08:09 01-01T08:30"},
		{"@midnight", "UTC", jan, "01-02T00:00"},
		{"@weekly", "UTC", jan, "01-03T00:00"},
		{"0\t1  * * *", "UTC", jan, "01-01T01:00"},
		{"0 0 5 * 1", "UTC", jan, "01-04T00:00 01-05T00:00 01-11T00:00"},
		{"0 0 */2 * 1", "UTC", jan, "01-11T00:00 01-25T00:00"},
		{"0 0 1-7 * */7", "UTC", jan, "01-03T00:00 02-07T00:00"},
		{"0 0 1-31 * 1", "UTC", jan, "01-02T00:00 01-03T00:00"},
		{"0 0 1,* * 1", "UTC", jan, "01-02T00:00 01-03T00:00"},
		{"0 0 5 * 1,*", "UTC", jan, "01-02T00:00 01-03T00:00"},
		{"0 0 31 * *", "UTC", jan, "01-31T00:00 03-31T00:00"},
		{"0 0 29 2 *", "UTC", jan, "02-29T00:00 02-29T00:00"},
		{"30 2 * * *", "America/New_York", "2027-03-13T12:00", "03-14T07:00 03-15T06:30"},
		{"0 2 * * *", "Europe/Berlin", "2027-03-27T12:00", "03-28T01:00 03-29T00:00"},
		{"30 1 * * *", "America/New_York", "2027-11-06T12:00", "11-07T05:30 11-08T06:30"},
		{"30 2 * * *", "Europe/Berlin", "2027-10-30T12:00", "10-31T00:30 11-01T01:30"},
		{"*/30 * * * *", "Europe/Berlin", "2027-10-31T00:00", "10-31T00:30 10-31T01:00 10-31T01:30 10-31T02:00"},
		{"30 * * * *", "America/New_York", "2027-03-14T06:00", "03-14T06:30 03-14T07:30"},
		{"0 0 * * *", "America/Santiago", "2027-09-04T12:00", "09-05T04:00 09-06T03:00"},
		{"0 9 * * *", "Australia/Lord_Howe", "2027-10-02T00:00", "10-02T22:00 10-03T22:00"},
		{"30 2 * * *", "Europe/Berlin", "2027-10-31T01:15", "11-01T01:30"},
		{"0 0 29 2 */7", "UTC", "2033-01-01T00:00", "02-29T00:00"}, // in 2060
		{"0 9 * * *", "Europe/Berlin", "2040-12-30T12:00", "12-31T08:00 01-01T08:00"},
	} {
		cal := cronIn(t, c.expr, c.zone)
		from, _ := time.Parse("2006-"+layout, c.from)
		at := cal.Advance(Cursor{}, from.UnixMilli())
		for want := range strings.FieldsSeq(c.want) {
			at, _ = cal.Next(at)
			if got := cal.Time(at).UTC().Format(layout); got != want {
				t.Errorf("%q in %s: got %s, want %s", c.expr, c.zone, got, want)
			}
		}
	}
}

func TestLeadersWithDifferentZoneDataDoNotRepeatATime(t *testing.T) {
	first, second := cronIn(t, "0 9 * * *", "Etc/GMT-2"), cronIn(t, "0 9 * * *", "Etc/GMT-1")
	ran, _ := first.Next(first.Advance(Cursor{}, 1_800_000_000_000))
	if next, _ := second.Next(ran); next.At-ran.At != (25 * time.Hour).Milliseconds() {
		t.Errorf("%v is followed by %v", first.Time(ran), second.Time(next))
	}
}

func TestDue(t *testing.T) {
	const hour = 3_600_000
	for _, c := range []struct {
		now         int64
		skip        bool
		due, missed int64
	}{
		{hour - 1, false, 0, 0},
		{hour, false, hour, 0},
		{1e6 * hour, false, hour, 2 * hour},
		{hour + 59_000, true, hour, 0},
		{hour + 61_000, true, 0, hour},
		{1e6 * hour, true, 1e6 * hour, hour},
	} {
		if due, missed := Every(time.Hour).Due(Cursor{At: 1}, c.now, c.skip); due != c.due || missed != c.missed {
			t.Errorf("%+v: got %d, %d", c, due, missed)
		}
	}
}

func FuzzCron(f *testing.F) {
	for _, expr := range []string{"30 2 * * *", "*/7 1-5 1,15 jan-mar 0", "@daily", "0 0 30 2 *", "@every 1h"} {
		f.Add(expr, uint32(1_824_940_000))
	}
	zone, _ := Zone("Europe/Berlin")
	f.Fuzz(func(t *testing.T, expr string, now uint32) {
		if cal, err := Cron(expr, zone); err == nil {
			from := cal.Advance(Cursor{}, int64(now)*1000)
			if next, ok := cal.Next(from); !ok || next.At <= from.At {
				t.Errorf("Next(%v) = %v, %t", from, next, ok)
			}
		}
	})
}

func TestExtendedSyntaxAdvisesNoOptionOfTheLibrary(t *testing.T) {
	for _, expr := range []string{"0 0 L * *", "0 0 l-2 * *", "0 0 LW * *", "0 0 1,15W * *", "0 0 * * 5L", "0 0 * * FRI#2", "0 0 * * FRI#L"} {
		if _, err := Cron(expr, time.UTC); err == nil || !strings.Contains(err.Error(), "not supported; run on every possible day") {
			t.Errorf("%s: %v", expr, err)
		}
	}
	if _, err := Cron("0 0 * * M,W,F", time.UTC); err == nil || strings.Contains(err.Error(), "not supported") {
		t.Errorf("for abbreviated weekdays: %v", err)
	}
}
