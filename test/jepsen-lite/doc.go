// Command jepsen-lite injects faults into local clusters of real supnode processes, checks their
// invariants and writes an HTML report.
//
//	go run ./test/jepsen-lite --time 60s --faults all
//
// See README.md for the faults, the invariants and the package layout.
package main
