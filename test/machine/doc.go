// Package machine is an implementation detail that coordinates test packages that run concurrently.
// Cluster tests mostly wait and get extra parallelism, and benchmarks and tests that starve others get
// exclusive use of the machine. It also selects the tests of each tier, and allocates listen
// addresses.
//
// Packages run concurrently, and so do three to twelve cluster tests in each. In CI, the packages with
// real nodes run apart from those with in-process clusters, which they would starve. Benchmarks and
// the guardian's integration tests wait until no other package with clusters runs. Most of the latter
// run in parallel, each in its own process. A package that allocates a lot calls
// machine.CollectLessOften or machine.Share from its TestMain.
package machine
