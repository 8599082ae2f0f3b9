// Package ref is an implementation detail that defines the types that identify a child. It has no
// dependencies, so packages actor and supervisor can both use it. Applications use the aliases
// actor.Ref and supervisor.Ref.
package ref
