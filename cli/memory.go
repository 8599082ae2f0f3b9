package cli

import (
	"fmt"

	"github.com/supnode/supnode/supervisor"
)

// reservesMemory reports whether any command on a node has a reservation.
func reservesMemory(n supervisor.NodeInfo) bool { return n.Memory != nil && n.Memory.ReservedBytes > 0 }

// memoryColumns returns a node's reserved and free memory.
func memoryColumns(n supervisor.NodeInfo) []string {
	if n.Memory == nil {
		return []string{"", ""}
	}
	return []string{mebibytes(n.Memory.ReservedBytes), mebibytes(max(n.Memory.CapacityBytes-n.Memory.ReservedBytes, 0))}
}

func describeMemory(n supervisor.NodeInfo) string {
	if !reservesMemory(n) {
		return ""
	}
	columns := memoryColumns(n)
	return fmt.Sprintf("%s reserved, %s free of %s", columns[0], columns[1], mebibytes(n.Memory.CapacityBytes))
}

func mebibytes(bytes int64) string { return fmt.Sprintf("%dMiB", bytes>>20) }

// memoryWarnings names overcommitted nodes, and says if the other nodes could not hold all
// reservations after the loss of the largest.
func memoryWarnings(nodes []supervisor.NodeInfo) (warnings []string) {
	var reserved, capacity, largest int64
	var largestName supervisor.NodeName
	for _, n := range nodes {
		m := n.Memory
		if m == nil {
			continue
		}
		if m.ReservedBytes > m.CapacityBytes && len(warnings) < maxUnhealthy {
			warnings = append(warnings, fmt.Sprintf("%s is overcommitted: %s reserved of %s", n.Name, mebibytes(m.ReservedBytes), mebibytes(m.CapacityBytes)))
		}
		reserved += m.ReservedBytes
		if n.Status != "up" {
			continue
		}
		capacity += m.CapacityBytes
		if m.CapacityBytes > largest {
			largest, largestName = m.CapacityBytes, n.Name
		}
	}
	if left := capacity - largest; left > 0 && reserved > left {
		warnings = append(warnings, fmt.Sprintf("the cluster cannot absorb the loss of %s: %s reserved, and the other nodes have %s",
			largestName, mebibytes(reserved), mebibytes(left)))
	}
	return warnings
}

func describeReserve(r *supervisor.Reserve) string {
	if r == nil {
		return ""
	}
	return r.Memory.String() + " of memory"
}
