// Package bareraft is an implementation detail that measures commits and elections in three processes
// of hashicorp/raft with an empty state machine. Raft, its transport and its store use supnode's
// settings, which a test verifies.
//
// The processes are the calling program, whose main must call Main if IsNode reports true.
package bareraft
