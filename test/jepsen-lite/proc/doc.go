// Package proc is an implementation detail that reads processes and sockets from /proc, to find
// guardians and leftovers. Results are snapshots; a process that exits during a scan is omitted.
package proc
