package warning

import (
	"fmt"

	sup "github.com/supnode/supnode/supervisor"
)

// maxUnconfirmed bounds the nodes that get a warning of their own.
const maxUnconfirmed = 8

// Unconfirmed returns the warnings about the nodes that have not confirmed a change to the rules of a route.
func Unconfirmed(nodes []sup.NodeName) (messages []string) {
	for _, node := range nodes[:min(len(nodes), maxUnconfirmed)] {
		messages = append(messages, fmt.Sprintf("node %s is down or has not confirmed the route's new rules; until it reconnects, "+
			"it serves its own replicas with on_disconnect: keep by the previous ones", node))
	}
	if rest := len(nodes) - maxUnconfirmed; rest > 0 {
		messages = append(messages, fmt.Sprintf("%d more nodes have not confirmed the route's new rules", rest))
	}
	return messages
}
