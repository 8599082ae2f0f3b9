package lease

import (
	"strconv"
	"time"
)

// Attempt identifies one start of a scheduled child.
type Attempt struct {
	Run         uint64 `cbor:"1,keyasint"`
	ScheduledAt int64  `cbor:"2,keyasint"` // Unix milliseconds
	Number      int    `cbor:"3,keyasint"` // starts at 1
}

// Env returns the environment variables that describe the attempt.
func (a *Attempt) Env() map[string]string {
	return map[string]string{
		"SUPNODE_RUN":          strconv.FormatUint(a.Run, 10),
		"SUPNODE_SCHEDULED_AT": time.UnixMilli(a.ScheduledAt).UTC().Format(time.RFC3339Nano),
		"SUPNODE_ATTEMPT":      strconv.Itoa(a.Number),
	}
}
