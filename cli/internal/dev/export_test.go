package dev

import "time"

// Hurry returns o with shorter chaos intervals.
func (o Options) Hurry() Options {
	o.calm = 50 * time.Millisecond
	return o
}

// WithoutPeerUsers returns o for a kernel that does not name the users of connections.
func (o Options) WithoutPeerUsers() Options {
	o.needsToken = true
	return o
}
