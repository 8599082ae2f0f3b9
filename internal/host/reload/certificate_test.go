package reload

import (
	"testing"
	"time"
)

func TestExpiryIsCriticalInItsLastWeek(t *testing.T) {
	const day = 24 * time.Hour
	end := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		life, left time.Duration
		want       bool
	}{
		{730 * day, 7*day + time.Second, false},
		{730 * day, 7 * day, true},
		{730 * day, -400 * day, true},
		{91 * day, 7 * day, true},
		{90*day + time.Minute, time.Second, false}, // the issuer has backdated it
		{day, time.Second, false},
		{day, 0, true},
	} {
		if got := (Certificate{From: end.Add(-c.life), Until: end}).Critical(end.Add(-c.left)); got != c.want {
			t.Errorf("with %s left of %s, Critical() = %t, want %t", c.left, c.life, got, c.want)
		}
	}
}
