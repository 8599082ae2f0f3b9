// Package edges is an implementation detail that tests the real binary in a faulty environment: bad
// configs, requests, data directories, ports, disks, certificates, clocks and clients. Tests check the
// error message, the exit status, data integrity and that other nodes' children keep running.
//
// Each file covers one kind of fault. Non-destructive tests share a cluster (shared_cluster_test.go).
package edges
