package peers

import (
	"errors"
	"fmt"

	sup "github.com/supnode/supnode/supervisor"
)

// ChildCallError converts a failed call to the child's node into a problem.
func ChildCallError(k sup.Key, at sup.NodeName, err error, feature string) error {
	var p *sup.Problem
	switch {
	case errors.As(err, &p):
		return err
	case IsUnsupported(err):
		return &sup.Problem{Code: sup.CodeOlderNodes, Node: at, Reasons: []sup.NodeReason{{Node: at, Reason: "it runs an older supnode"}},
			Detail: fmt.Sprintf("child %s runs on node %s, whose supnode version does not support %s: upgrade that node", k, at, feature)}
	}
	return &sup.Problem{
		Code: sup.CodeNodeUnreachable, Node: at,
		Detail: fmt.Sprintf("child %s runs on node %s, which does not answer: %s", k, at, err),
	}
}
