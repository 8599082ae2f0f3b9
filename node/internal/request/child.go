package request

import (
	"fmt"

	sup "github.com/supnode/supnode/supervisor"
)

// NotRunning rejects an operation that needs a running child.
func NotRunning(k sup.Key, why string) *sup.Problem {
	return &sup.Problem{Code: sup.CodeNotRunning, Supervisor: k.Supervisor, Child: k.Child, Detail: fmt.Sprintf("child %s %s", k, why)}
}

// NotACommand rejects an operation that only exec children support.
func NotACommand(k sup.Key, behavior, what string) *sup.Problem {
	is := fmt.Sprintf("has the behavior %q", behavior)
	if behavior == "" {
		is = "is a supervisor"
	}
	return &sup.Problem{
		Code: sup.CodeInvalidSpec, Child: k.Child,
		Detail: fmt.Sprintf("child %s %s: only a command (exec) %s", k, is, what),
	}
}
