// Package actorhost names the types through which a node, a client or a test hosts actors.
//
// They are declared in package actor, because they share its unexported types and were released there. That
// package marks them as deprecated, so that its documentation shows only what applications use. All other
// packages of this module take them from here.
package actorhost

//lint:file-ignore SA1019 The deprecation addresses applications.

import "github.com/supnode/supnode/actor"

// The types of the same names in package actor.
type (
	AlarmWrite = actor.AlarmWrite
	Delivered  = actor.Delivered
	Hang       = actor.Hang
	Hop        = actor.Hop
	Options    = actor.Options
	Room       = actor.Room
	Router     = actor.Router
	Spec       = actor.Spec
	System     = actor.System
	Timekeeper = actor.Timekeeper
	Turn       = actor.Turn
	Type       = actor.Type
)
