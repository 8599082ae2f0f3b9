//go:build !mutants

package guardian

// ignoresDeadline is mutant 15; only binaries built with the tag mutants can have it.
const ignoresDeadline = false

// mutantEnv returns the guardian's environment variables that enable mutants.
func mutantEnv() []string { return nil }
