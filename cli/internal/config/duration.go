package config

import (
	"fmt"
	"time"
)

// duration is a time.Duration that is written as, for example, "500ms".
type duration time.Duration

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *duration) UnmarshalText(b []byte) error {
	v, err := time.ParseDuration(string(b))
	if err != nil {
		return fmt.Errorf(`%q is not a duration; use a value such as "500ms", "3s" or "1m30s"`, b)
	}
	if v <= 0 {
		return fmt.Errorf("%q must be a positive duration, such as \"500ms\" or \"3s\"", b)
	}
	*d = duration(v)
	return nil
}
