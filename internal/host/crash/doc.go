// Package crash is an implementation detail that identifies the child that crashed a node's process.
// It is an implementation detail of package node.
//
// A fatal runtime error, or a panic in a goroutine started by a behavior, cannot be recovered. The
// runtime's crash output includes the goroutine labels that package actor sets for each child.
// [Record] directs that output to a file and reads the file of the previous process. After an OOM
// kill, the guardian writes the file with [Note].
//
// The crash output is process-wide: the last node to start, or any later call of
// debug.SetCrashOutput, takes it over.
package crash
