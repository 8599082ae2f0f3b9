// Package journal is an implementation detail that records when child processes run. Each process
// appends to its own file, with one write(2) per record, so the file survives a kill and no lock can
// hide an overlap.
//
// A record is a line with a letter, a CLOCK_MONOTONIC time in nanoseconds and optional text.
//
//	S 512377112312 node=n1 pid=4242      it started
//	T 512387112001                       it still runs (a tick)
//	E 512391112777                       the fenced register accepted its write
//	R 512391112777                       the fenced register refused it as stale
//	X 512401112001 SIGTERM               it is exiting
//
// The child directory contains the program that writes journals. Readers tolerate truncated files.
package journal
