package supervisor

import (
	"cmp"
	"encoding/json"
	"errors"
	"math"
)

// Backoff delays the restart of a crashed child (S20). The delay starts at Initial and is
// multiplied by Factor after each crash, up to Max. It resets after a run of at least ResetAfter.
// Each delay is reduced by a random fraction of up to Jitter, so that children that crash together
// do not restart together.
//
// In Go, zero fields take their values from DefaultBackoff, except that a zero Jitter means none.
type Backoff struct {
	Initial    Duration `json:"initial" required:"false" doc:"Delay after the first crash. Default: 100ms." cbor:"1,keyasint"`
	Max        Duration `json:"max" required:"false" doc:"Maximum delay. Default: 30s." cbor:"2,keyasint"`
	Factor     float64  `json:"factor" required:"false" minimum:"1" maximum:"100" doc:"Multiplier applied to the delay after each further crash. Default: 2." cbor:"3,keyasint"`
	Jitter     float64  `json:"jitter" required:"false" minimum:"0" maximum:"1" doc:"Maximum fraction by which a delay is randomly reduced. Default: 0.2." cbor:"4,keyasint"`
	ResetAfter Duration `json:"reset_after" required:"false" doc:"Run time after which the delay resets. Default: 1m." cbor:"5,keyasint"`
}

// DefaultBackoff holds the defaults for omitted fields.
var DefaultBackoff = Backoff{Initial: 100e6, Max: 30e9, Factor: 2, Jitter: 0.2, ResetAfter: 60e9}

// Bounds of a backoff.
const (
	maxBackoff       = Duration(24 * 3600e9) // of initial and max
	maxBackoffFactor = 100
)

// unsetMax marks an omitted Max, whose default depends on Initial.
const unsetMax = Duration(math.MinInt64)

// SetDefaults prepares b for decoding by setting every field to its default.
func (b *Backoff) SetDefaults() {
	*b = DefaultBackoff
	b.Max = unsetMax
}

// Named is called by decoders after they have set the fields present in the input. It rejects an
// explicit zero, which would be mistaken for the default, by returning the field and a message.
func (b *Backoff) Named() (field, wrong string) {
	const noTime = `"0s" is not allowed; use a positive duration, such as "100ms"; omit backoff to restart immediately`
	switch {
	case b.Initial == 0:
		return "initial", noTime
	case b.Max == 0:
		return "max", noTime
	case b.Factor == 0:
		return "factor", "0 is not between 1 and 100; use 1 for a constant delay"
	case b.ResetAfter == 0:
		return "reset_after", `"0s" is not allowed; use a positive duration, such as "1m", or "infinity"`
	case b.Max == unsetMax:
		b.Max = 0
	}
	return "", ""
}

// UnmarshalJSON implements json.Unmarshaler. Missing fields take their defaults.
func (b *Backoff) UnmarshalJSON(text []byte) error {
	type fields Backoff // without this method
	b.SetDefaults()
	if err := json.Unmarshal(text, (*fields)(b)); err != nil {
		return err
	}
	if field, wrong := b.Named(); wrong != "" {
		return errors.New("backoff." + field + ": " + wrong)
	}
	return nil
}

// WithDefaults returns b with zero fields set to their defaults.
func (b Backoff) WithDefaults() Backoff {
	b.Initial = cmp.Or(b.Initial, DefaultBackoff.Initial)
	b.Max = cmp.Or(b.Max, max(DefaultBackoff.Max, b.Initial))
	b.Factor = cmp.Or(b.Factor, DefaultBackoff.Factor)
	b.ResetAfter = cmp.Or(b.ResetAfter, DefaultBackoff.ResetAfter)
	return b
}

// Wait returns the delay after the given number of crashes since the last reset. draw is a random
// number for the jitter. The result is identical on every platform, as replication requires.
func (b Backoff) Wait(crashes uint64, draw uint64) Duration {
	wait := float64(b.Initial)
	for i := uint64(1); i < crashes && wait < float64(b.Max) && b.Factor > 1; i++ {
		wait *= b.Factor
	}
	d := b.Max
	if wait < float64(b.Max) {
		d = Duration(wait)
	}
	const part = 1_000_000
	shorter := int64(b.Jitter*part) * int64(draw%(part+1)) / part // in millionths
	return d - Duration(int64(d)/part*shorter+int64(d)%part*shorter/part)
}

// exceeds reports whether a crash loop exceeds the restart intensity despite the backoff.
func (b Backoff) exceeds(in Intensity) bool {
	var total float64 // the first waits are the shortest
	for crash := range in.MaxRestarts {
		if total += float64(b.Wait(uint64(crash)+1, 0)); total > float64(in.Within) {
			return false
		}
	}
	return true
}

// RanLong reports whether a run of the given length resets the delay.
func (b Backoff) RanLong(ran Duration) bool { return b.ResetAfter != Infinity && ran >= b.ResetAfter }

func (v *validator) backoff(at string, c ChildSpec) {
	b := c.Backoff
	if b == nil {
		return
	}
	if c.Restart == Temporary {
		v.add(at, "a temporary child is never restarted; remove backoff")
		return
	}
	if b.Initial <= 0 || b.Initial > maxBackoff {
		v.add(at+".initial", `invalid delay %s; use a positive duration, such as "100ms", of at most %s`, b.Initial, maxBackoff)
	}
	switch {
	case b.Max <= 0 || b.Max > maxBackoff:
		v.add(at+".max", `invalid delay %s; use a positive duration, such as "30s", of at most %s`, b.Max, maxBackoff)
	case b.Max < b.Initial:
		v.add(at+".max", "%s is shorter than the initial delay (%s)", b.Max, b.Initial)
	}
	if !(b.Factor >= 1 && b.Factor <= maxBackoffFactor) { // NaN too
		v.add(at+".factor", "%v is not between 1 and %d; use 1 for a constant delay", b.Factor, maxBackoffFactor)
	}
	if !(b.Jitter >= 0 && b.Jitter <= 1) {
		v.add(at+".jitter", "%v is not between 0 and 1; 0.2 shortens each delay by up to 20%%", b.Jitter)
	}
	if b.ResetAfter <= 0 && b.ResetAfter != Infinity {
		v.add(at+".reset_after", `invalid value %s; use a positive duration, such as "1m", or "infinity"`, b.ResetAfter)
	}
}
