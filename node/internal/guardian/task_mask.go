//go:build linux

package guardian

import (
	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/internal/secret"
)

// credentials are the values that excerpts of a run's output must hide. They are collected once, at the start, because
// an env_file can change while the command runs.
type credentials struct {
	mask   secret.Mask // hides the spawn's secrets and values
	values []string    // those found in the variables
}

// savedCredentials are credentials in a handover, which has the secrets already.
type savedCredentials struct {
	Values     [][]byte // they need not be valid UTF-8
	Incomplete bool     // always false, but the handovers of formats 10 and 11 have the field
}

func newCredentials(s lease.Spawn, values []string) *credentials {
	c := &credentials{mask: s.Mask(), values: values}
	c.mask.AddCredentials(values)
	return c
}

// mask returns the mask for any text that can quote the command. Until the task is prepared, it has only the secrets.
func (t *task) mask() secret.Mask {
	if t.credentials == nil {
		return t.spawn.Mask()
	}
	return t.credentials.mask
}

// excerptSource returns the output from which a long excerpt may be taken, or nil.
func (t *task) excerptSource() *outputTail {
	if t.credentials == nil {
		return nil
	}
	return t.exit.tail
}

func (c *credentials) save() *savedCredentials {
	if c == nil {
		return nil
	}
	saved := new(savedCredentials)
	for _, value := range c.values {
		saved.Values = append(saved.Values, []byte(value))
	}
	return saved
}

// restoreCredentials reads no file. Without saved credentials, the run gets no excerpts.
func (t *task) restoreCredentials(saved *savedCredentials) {
	if saved == nil {
		return
	}
	var values []string
	for _, value := range saved.Values {
		values = append(values, string(value))
	}
	t.credentials = newCredentials(t.spawn.Spawn, values)
}

// maskStatus masks the STATUS of a notification, of which the guardian has kept only the first 200 bytes.
func (t *task) maskStatus(status string) string {
	const mayBeCut = 150 // the guardian then removes control characters
	if len(status) >= mayBeCut {
		return t.mask().ApplyCut(status)
	}
	return t.mask().Apply(status)
}
