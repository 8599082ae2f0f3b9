package supervisor

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// MaxUsageCommands is the largest UsageQuery.Limit.
const MaxUsageCommands = 1000

// UsageOrder is the sort order of a Usage.
type UsageOrder string

// The UsageOrders. CPU and memory sort in descending order.
const (
	UsageByCPU    UsageOrder = "cpu"
	UsageByMemory UsageOrder = "memory"
	UsageByName   UsageOrder = "name"
)

// UsageQuery selects running commands. Empty fields match all.
type UsageQuery struct {
	Supervisor Name       `cbor:"1,keyasint,omitempty"` // includes sub-supervisors unless Child is set
	Child      ChildID    `cbor:"2,keyasint,omitempty"` // requires Supervisor
	Node       NodeName   `cbor:"3,keyasint,omitempty"`
	Sort       UsageOrder `cbor:"4,keyasint,omitempty"` // default UsageByCPU
	Limit      int        `cbor:"5,keyasint,omitempty"` // default MaxUsageCommands
	History    bool       `cbor:"6,keyasint,omitempty"` // requires Child
	// HostsOnly omits the commands, and waits only briefly for each node.
	HostsOnly bool `cbor:"7,keyasint,omitempty" since:"5,optional"`
}

// Matches reports whether the query selects a child.
func (q UsageQuery) Matches(k Key) bool {
	if q.Child != "" {
		return k == Key{Supervisor: q.Supervisor, Child: q.Child}
	}
	if prefix, ok := strings.CutSuffix(string(q.Supervisor), "*"); ok { // for a token that is limited to such apps
		return strings.HasPrefix(k.String(), prefix)
	}
	if number, ok := strings.CutPrefix(k.String(), string(q.Supervisor)+"."); ok && strings.Trim(number, "0123456789") == "" {
		return true // a replica of the set
	}
	return q.Supervisor == "" || strings.HasPrefix(k.String()+"/", string(q.Supervisor)+"/")
}

// Top sorts commands in place and returns the first Limit.
func (q UsageQuery) Top(commands []CommandUsage) []CommandUsage {
	slices.SortFunc(commands, func(a, b CommandUsage) int {
		name := cmp.Or(cmp.Compare(a.Supervisor, b.Supervisor), cmp.Compare(a.Child, b.Child))
		memory := cmp.Or(cmp.Compare(b.MemoryBytes, a.MemoryBytes), name)
		switch q.Sort {
		case UsageByName:
			return name
		case UsageByMemory:
			return memory
		}
		return cmp.Or(cmp.Compare(b.CPU, a.CPU), memory)
	})
	return commands[:min(len(commands), cmp.Or(max(q.Limit, 0), MaxUsageCommands), MaxUsageCommands)]
}

// Usage is the CPU and memory usage of running commands.
type Usage struct {
	Commands []CommandUsage `json:"commands"`
	Nodes    []NodeUsage    `json:"nodes" doc:"Totals of all matching commands, including those beyond the limit."`
}

// UsageSample is one measurement of a command and its descendants.
type UsageSample struct {
	Time        time.Time `json:"time"`
	CPU         float64   `json:"cpu" doc:"Average number of cores used since the previous sample."`
	MemoryBytes int64     `json:"memory_bytes" doc:"Resident memory."`
}

// CommandUsage is the latest sample of a command.
type CommandUsage struct {
	Supervisor  Name     `json:"supervisor"`
	Child       ChildID  `json:"child"`
	Node        NodeName `json:"node"`
	Incarnation uint64   `json:"incarnation"`
	UsageSample
	CPUSeconds    float64       `json:"cpu_seconds" doc:"CPU time used by this incarnation."`
	Processes     int           `json:"processes"`
	Status        string        `json:"status,omitempty" output:"omit" doc:"The last STATUS sent through sd_notify. Requires the operator role."`
	OutsideLimits int           `json:"outside_limits,omitempty" since:"4" doc:"Processes that have left the command's cgroup, so that its limits do not cover them."`
	History       []UsageSample `json:"history,omitempty" doc:"Up to 120 samples of this incarnation, oldest first."`
}

// NodeUsage is the total usage of the matching commands on a node.
type NodeUsage struct {
	Node        NodeName   `json:"node"`
	Commands    int        `json:"commands"`
	CPU         float64    `json:"cpu" doc:"Cores in use."`
	MemoryBytes int64      `json:"memory_bytes"`
	Error       string     `json:"error,omitempty" output:"none" doc:"Why this node's commands are missing from the result."`
	Host        *HostUsage `json:"host,omitempty" doc:"Omitted for a node of an earlier release or without /proc." since:"5,optional"`
}

// HostUsage is the load of a node's host, including programs that supnode did not start.
type HostUsage struct {
	Cores            int     `json:"cores"`
	CPU              float64 `json:"cpu" doc:"Average number of cores in use in the last few seconds."`
	MemoryBytes      int64   `json:"memory_bytes" doc:"Memory that is not available to new programs."`
	MemoryTotalBytes int64   `json:"memory_total_bytes"`
	DiskBytes        int64   `json:"disk_bytes" doc:"Space that is not available on the file system of data_dir."`
	DiskTotalBytes   int64   `json:"disk_total_bytes"`
}
