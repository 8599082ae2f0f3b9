package clustercmd

import (
	"context"
	"fmt"
	"net/url"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/supervisor"
)

// hostUsage asks the nodes for the load of their hosts. Those that do not answer
// in time are missing, because a list of nodes matters most when some have failed.
func (c *command) hostUsage(ctx context.Context) map[supervisor.NodeName]*supervisor.HostUsage {
	hosts := map[supervisor.NodeName]*supervisor.HostUsage{}
	ctx, cancel := context.WithTimeout(ctx, workloadTimeout)
	defer cancel()
	var usage supervisor.Usage
	_ = c.Get(ctx, &usage, url.Values{"hosts_only": {"true"}}, "v1", "usage")
	for _, n := range usage.Nodes {
		hosts[n.Node] = n.Host
	}
	return hosts
}

// hostColumns returns a host's CPU, memory and disk, each as the share in use and the total.
func hostColumns(h *supervisor.HostUsage) []string {
	if h == nil {
		return make([]string, 3)
	}
	space := func(used, total int64) string {
		gib := float64(total) / (1 << 30)
		digits := 0
		if gib < 10 {
			digits = 1
		}
		return describe.When(total > 0, fmt.Sprintf("%.0f%%/%.*fGiB", 100*float64(used)/float64(total), digits, gib))
	}
	return []string{
		describe.When(h.Cores > 0, fmt.Sprintf("%.0f%%/%d", 100*h.CPU/float64(h.Cores), h.Cores)),
		space(h.MemoryBytes, h.MemoryTotalBytes), space(h.DiskBytes, h.DiskTotalBytes),
	}
}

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
