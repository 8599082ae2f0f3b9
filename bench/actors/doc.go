// Package actors is an implementation detail that runs a cluster of three server processes, and
// optionally many agents, whose children are Go behaviors. Children record CLOCK_MONOTONIC timestamps
// in a memory-mapped file, which is cheap enough for 100,000 of them.
//
// A node process is the calling program, whose main must call Main if IsNode reports true, or a build
// of ./actornode. The benchmark also drives the last release's build of that program, so keep the
// requests that it accepts, and their workloads, as they are.
package actors
