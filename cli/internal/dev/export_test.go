package dev

import "time"

// Hurry returns o with shorter chaos intervals.
func (o Options) Hurry() Options {
	o.calm = 50 * time.Millisecond
	return o
}
