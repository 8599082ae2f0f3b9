// Package cluster is an implementation detail that runs real supnode processes on loopback. It builds
// the binary, writes config files, starts and signals nodes, queries them over HTTP and checks for
// leftovers.
//
// It uses only what a user has: files, HTTP, signals and /proc. It records every action and every
// unexpected exit. The kernel kills the nodes if the harness exits.
//
//	c, err := cluster.New(cluster.Config{Binary: bin, Dir: dir, Nodes: 3, Timing: t, FastFailover: "off"})
//	defer c.Close()
//	err = c.Start(ctx)
//	leader, err := c.Leader(ctx)
//	err = c.Node(leader).Kill()
package cluster
