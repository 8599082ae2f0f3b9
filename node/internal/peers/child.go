package peers

import (
	"errors"
	"fmt"

	sup "github.com/supnode/supnode/supervisor"
)

// ChildCallError converts a failed call to the child's node into a problem.
func ChildCallError(k sup.Key, at sup.NodeName, err error) error {
	if _, ok := errors.AsType[*sup.Problem](err); ok {
		return err
	}
	return &sup.Problem{
		Code: sup.CodeNodeUnreachable, Node: at,
		Detail: fmt.Sprintf("child %s runs on node %s, which does not answer: %s", k, at, err),
	}
}
