// Package supnodetest runs a cluster inside a test. The nodes use real Raft and real disks on an
// in-memory network, and can be killed, partitioned, paused and restarted. Most tests need only these names:
//
//   - [Start] starts a [Cluster] with your [Behaviors].
//   - [Cluster.Client] and [Cluster.Node] give access to it.
//   - [Cluster.Kill], [Cluster.CutOff] and [Cluster.Pause] cause faults.
//   - [Cluster.Advance] makes alarms and schedules due, and [Cluster.Wait] awaits the result.
//   - [VirtualTime] runs a test on a clock that skips all waiting.
//
// For example:
//
//	func TestWorkersSurviveNodeFailure(t *testing.T) {
//		c := supnodetest.Start(t, 3, supnodetest.Behaviors(worker))
//		pool, err := supervisor.Ensure(t.Context(), c.Node("n1"), supervisor.Options{Name: "pool", …})
//		…
//		c.Kill("n2")
//		c.Wait("two workers on the other nodes", func() bool { … })
//		c.Join("n2")
//	}
//
// A cluster starts in about a second and stops when the test ends. All nodes share the test's
// process, so killing a node cancels the contexts of its actors but cannot interrupt their code.
package supnodetest
