package supervisor

import (
	"fmt"
	"time"
)

// Duration is a span of time in nanoseconds that reads and writes as a Go duration ("250ms") or "infinity".
type Duration int64

// Infinity is a timeout that never expires.
const Infinity Duration = -1

// Of converts a time.Duration.
func Of(d time.Duration) Duration { return Duration(d) }

// Std converts d to a time.Duration. Infinity becomes the maximum value.
func (d Duration) Std() time.Duration {
	if d == Infinity {
		return 1<<63 - 1
	}
	return time.Duration(d)
}

// Round rounds d to the nearest multiple of unit.
func (d Duration) Round(unit time.Duration) Duration { return Duration(time.Duration(d).Round(unit)) }

func (d Duration) String() string {
	if d == Infinity {
		return "infinity"
	}
	return time.Duration(d).String()
}

// MarshalText implements encoding.TextMarshaler.
func (d Duration) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler. Negative durations are refused.
func (d *Duration) UnmarshalText(b []byte) error {
	if string(b) == "infinity" {
		*d = Infinity
		return nil
	}
	v, err := time.ParseDuration(string(b))
	if err != nil {
		return fmt.Errorf(`%q is not a duration; use a value such as "250ms", "5s" or "infinity"`, b)
	}
	if v < 0 {
		return fmt.Errorf(`%q is negative; use a duration such as "250ms", "5s" or "infinity"`, b)
	}
	*d = Duration(v)
	return nil
}
