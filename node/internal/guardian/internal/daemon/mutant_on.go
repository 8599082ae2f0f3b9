//go:build linux && mutants

package daemon

import "os"

const mutantVariable = "SUPNODE_MUTANT"

// ignoresDeadline is mutant 15: a guardian that does not kill at the deadline.
var ignoresDeadline = os.Getenv(mutantVariable) == "guardian_no_deadline"

// MutantEnv returns the guardian's environment variables that enable mutants.
func MutantEnv() []string {
	if m := os.Getenv(mutantVariable); m != "" {
		return []string{mutantVariable + "=" + m}
	}
	return nil
}
