// Package behaviors is an implementation detail that runs the Go behaviors of a program as children:
// it is the agent's runner over an actor.System, as package guardian is the one for commands.
//
//	runner := behaviors.Start(behaviors.Config{Node: "n1", Registry: registry, Clock: clock}, driver.Sink)
//	driver.Use(runner, registry.Names()...)
//
// Every dispatch and every reply checks that the node's lease is valid (A2). A handler that does not
// return cannot be killed (S14): it is logged, listed by System.Hanging, and its exit is reported
// only once it returns. If the lease expires first, the driver's fence exits the process (A3).
package behaviors
