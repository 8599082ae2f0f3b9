//go:build linux && !mutants

package daemon

// ignoresDeadline is mutant 15; only binaries built with the tag mutants can have it.
const ignoresDeadline = false

// MutantEnv returns the guardian's environment variables that enable mutants.
func MutantEnv() []string { return nil }
