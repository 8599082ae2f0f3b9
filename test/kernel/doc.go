// Package kernel lets a test check, without root, what its code asks of Linux: which data it syncs,
// and which clock it reads.
package kernel
