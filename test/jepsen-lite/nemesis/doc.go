// Package nemesis is an implementation detail that defines the faults and how to inject and repair
// them. Targets are chosen by role and by a seed. Faults are independent of the checks. To add one,
// list it in All.
package nemesis
