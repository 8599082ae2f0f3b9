// Package check is an implementation detail that verifies a history. Each checker is a pure function
// for one invariant, and counts the cases it checked, could not decide and found violated. A required
// checker that checked nothing fails.
//
// Exemptions derive from the recorded actions, never from a fault's name. Records are undecided if
// they were written while a guardian was paused and its node was paused or dead, or up to F + δ
// later (protocol.md, What is not promised). A paused command may also write one late record.
//
//	report := check.All(h)
//	if !report.OK() { fmt.Print(report) }
package check
