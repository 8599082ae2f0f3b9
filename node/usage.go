package node

import (
	"context"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// Usage returns the CPU and memory usage of running commands across the cluster. Nodes that do not
// respond are listed in the result with an error.
func (n *Node) Usage(ctx context.Context, q sup.UsageQuery) (sup.Usage, error) {
	if q.Supervisor != "" && q.Child == "" { // a misspelled name must not look like an idle tree
		exists := Query{Kind: QuerySupervisor, Supervisor: q.Supervisor}
		if i := strings.LastIndexByte(string(q.Supervisor), '/'); i >= 0 {
			exists = Query{Kind: QueryChild, Supervisor: q.Supervisor[:i], Child: sup.ChildID(q.Supervisor[i+1:])}
		}
		if _, err := n.Read(ctx, exists); err != nil && !n.isReplicaSet(ctx, exists) {
			return sup.Usage{}, err
		}
	}
	return n.commands.Usage(ctx, q)
}

// isReplicaSet reports whether a query for a child names a replica set instead.
func (n *Node) isReplicaSet(ctx context.Context, q Query) bool {
	if q.Kind != QueryChild {
		return false
	}
	q.Child += ".1"
	_, err := n.Read(ctx, q)
	return err == nil
}
