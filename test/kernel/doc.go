// Package kernel is an implementation detail that lets a test check, without root, what its code asks
// of Linux: which data it syncs, which clock it reads, and which system calls it can do without.
package kernel
