// Package harness is an implementation detail that runs clusters of real supnode processes for tests.
//
//	func TestMain(m *testing.M) { os.Exit(harness.Main(m)) } // once for each package
//
//	func TestDeploy(t *testing.T) {
//		t.Parallel()
//		c := harness.Start(t, harness.Config{Servers: 1, Settings: "exec: {users: [nobody]}"})
//		c.Write("shop.yaml", manifest)
//		c.Run("supnode apply shop.yaml")
//		c.Refuses("supnode children show shop/cache", "not found")
//		c.Kill("n2")
//		c.Await("supnode nodes list", "down")
//	}
//
// A cluster has three nodes unless Config.Nodes says otherwise. The types of its configuration and its nodes are in
// package test/jepsen-lite/cluster. A test with containers begins with [EnterSandbox].
//
// Nodes are killed when the test ends, and the ends of their logs are printed if it has failed. A node that exits
// without Kill or Terminate fails the test at once. To allow its next exit, call c.Node(name).ExpectExit first.
package harness
