package supervisor

import "encoding/json"

// Limits restricts the resources of a command and its descendants. All limits except OpenFiles are
// enforced by a cgroup. Zero means unlimited.
type Limits struct {
	Memory    Size    `json:"memory,omitempty" doc:"Memory limit, such as \"256MiB\". Exceeding it kills all of the command's processes."`
	CPUs      float64 `json:"cpus,omitempty" doc:"CPU limit in cores, such as 0.5."`
	PIDs      int     `json:"pids,omitempty" doc:"Maximum number of processes and threads."`
	OpenFiles int     `json:"open_files,omitempty" doc:"Maximum number of open files per process (ulimit -n)." since:"2"`
}

// The bounds of Limits.
const (
	minMemory    = Size(1 << 20)
	minCPUs      = 0.01
	maxCPUs      = 4096
	maxPIDs      = 4 << 20
	minOpenFiles = 8
	maxOpenFiles = 1 << 30
)

// limits reads the field of that name.
func (o *object) limits(raw json.RawMessage) *Limits {
	in, ok := o.v.object(o.at+".limits", raw, `limits must be an object, such as {"memory": "256MiB", "cpus": 0.5, "pids": 100}`)
	if !ok {
		return nil
	}
	l := &Limits{}
	in.fill("limits", l)
	if in.given("open_files") && !in.bad["open_files"] && (l.OpenFiles < minOpenFiles || l.OpenFiles > maxOpenFiles) {
		in.wrong("open_files", "%d is not between %d and %d", l.OpenFiles, minOpenFiles, maxOpenFiles)
	}
	if in.given("memory") && !in.bad["memory"] && l.Memory < minMemory {
		in.wrong("memory", "%s is less than %s", l.Memory, minMemory)
	}
	if in.given("cpus") && !in.bad["cpus"] && (l.CPUs < minCPUs || l.CPUs > maxCPUs) {
		in.wrong("cpus", "%v is not between %v and %d", l.CPUs, minCPUs, maxCPUs)
	}
	if in.given("pids") && !in.bad["pids"] && (l.PIDs < 1 || l.PIDs > maxPIDs) {
		in.wrong("pids", "%d is not between 1 and %d", l.PIDs, maxPIDs)
	}
	return l
}
