package podman

import (
	"bytes"
	"regexp"
	"sync/atomic"
)

// debugFlag makes podman log that it sleeps after a 429, which looks like a stalled download from outside.
const debugFlag = "--log-level=debug"

var (
	debugLine     = regexp.MustCompile(`^time="[^"]*" level=(debug|info) `)
	rateLimitLine = regexp.MustCompile(`Too many requests to .*: sleeping`)
)

// errorOutput collects podman's standard error, without the lines that debugFlag adds.
type errorOutput struct {
	limited       *atomic.Bool // may be nil
	text, partial []byte
}

func (o *errorOutput) Write(p []byte) (int, error) {
	rest := append(o.partial, p...)
	whole := bytes.LastIndexByte(rest, '\n') + 1
	for line := range bytes.Lines(rest[:whole]) {
		if !debugLine.Match(line) {
			o.text = append(o.text, line...)
		} else if o.limited != nil && rateLimitLine.Match(line) {
			o.limited.Store(true)
		}
	}
	o.partial = rest[whole:]
	return len(p), nil
}

func (o *errorOutput) String() string { return string(o.text) + string(o.partial) }
