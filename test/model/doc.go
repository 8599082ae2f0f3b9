// Package model is an implementation detail: an independent reference implementation of
// docs/internals/supervision.md. TestModel runs random histories against it and package fsm, and
// compares their visible state after every entry.
//
// A Cluster receives the same requests, reports and placements as the FSM. It accepts any eligible
// placement (S30), and validates rebalance plans instead of computing them.
//
// Supervisors act on two marks: halt (stop first, in reverse order) and due (start, in order).
// Starts, restarts and stops only set marks, and advance executes them. Applies are left to test/promises.
//
// Play runs a history in text form, one entry per line. testdata holds regression cases.
package model
