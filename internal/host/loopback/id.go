// Package loopback tells whether a loopback address leads where a node assumes.
package loopback

import (
	"fmt"
	"hash/fnv"
	"sync"
)

// ID identifies the loopback interface of this process by the boot ID and the network namespace, or
// returns 0 if they are unknown. Nodes of different releases compare the result, so it must not change.
var ID = sync.OnceValue(func() uint64 { return hash(bootAndNamespace()) })

func hash(boot, namespace string) uint64 {
	if boot == "" || namespace == "" {
		return 0
	}
	sum := fnv.New64a()
	fmt.Fprint(sum, boot, " ", namespace)
	return max(sum.Sum64(), 1)
}
