package node

import (
	"fmt"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/textutil"
	"github.com/supnode/supnode/node/agent/guardian"
	sup "github.com/supnode/supnode/supervisor"
)

// validation collects the errors of a Config.
type validation struct {
	Config
	errs []*FieldError
}

func (v *validation) wrong(field, format string, args ...any) {
	v.errs = append(v.errs, &FieldError{field, fmt.Sprintf(format, args...)})
}

func (v *validation) node() {
	if !v.Name.Valid() {
		v.wrong("node.name", "%s", v.Name.Wrong())
	}
	if v.DataDir == "" {
		v.wrong("node.data_dir", "is missing: set a directory that only this node uses")
	}
	for _, k := range slices.Sorted(maps.Keys(v.Tags)) {
		if why := sup.BadTag(k, v.Tags[k]); why != "" {
			v.wrong("node.tags", "%s", why)
		}
	}
	if _, ok := v.Tags[fsm.CapacityTag]; ok {
		v.wrong("node.tags", "the tag %s is reserved; set node.capacity.memory instead", fsm.CapacityTag)
	}
	if v.Capacity.Memory < 0 || v.Capacity.Memory > sup.MaxReserve {
		v.wrong("node.capacity.memory", "must be between 0 and %s", sup.MaxReserve)
	}
	if v.ShutdownTimeout < 0 {
		v.wrong("node.shutdown_timeout", "%s is negative", v.ShutdownTimeout)
	}
}

func (v *validation) servers() {
	if !slices.Contains([]int{1, 3, 5}, len(v.Servers)) {
		v.wrong("cluster.servers", "has %d servers: list 1, 3 or 5, the same on every node", len(v.Servers))
	}
	names, addrs := map[sup.NodeName]bool{}, map[string]bool{}
	for i, s := range v.Servers {
		at := fmt.Sprintf("cluster.servers[%d]", i)
		if !s.Name.Valid() {
			v.wrong(at+".name", "%s", s.Name.Wrong())
		} else if names[s.Name] {
			v.wrong(at+".name", "%q is listed twice", s.Name)
		}
		if _, _, err := net.SplitHostPort(s.Addr); err != nil {
			v.wrong(at+".addr", "%q is not host:port", s.Addr)
		} else if addrs[s.Addr] {
			v.wrong(at+".addr", "%s is listed twice", s.Addr)
		}
		names[s.Name], addrs[s.Addr] = true, true
	}
}

// reach checks the node port's addresses against those of the servers.
func (v *validation) reach() {
	if v.RPC.Listen == "" && v.RPC.Listener == nil {
		v.wrong("rpc.listen", "is missing: set the host:port of the node port")
	}
	if textutil.IsLoopback(v.RPC.Advertise) {
		// Other nodes would dial their own host and take the refusal as proof of this node's death
		// (P2).
		for i, s := range v.Servers {
			if !textutil.IsLoopback(s.Addr) {
				v.wrong("rpc.advertise", "%s is a loopback address, but cluster.servers[%d] is at %s: set an address that other hosts can reach",
					v.RPC.Advertise, i, s.Addr)
				break
			}
		}
	}
	if !v.voter() {
		for i, s := range v.Servers {
			if s.Addr != "" && (s.Addr == v.RPC.Listen || s.Addr == v.RPC.Advertise) {
				v.wrong("node.name", "%q is not in cluster.servers, but its address %s belongs to cluster.servers[%d] (%q): one of the names is mistyped",
					v.Name, s.Addr, i, s.Name)
			}
		}
	}
	if v.RPC.TLS == nil && !v.RPC.Insecure {
		for _, a := range []struct{ field, addr string }{{"rpc.listen", v.RPC.Listen}, {"rpc.advertise", v.RPC.Advertise}} {
			if a.addr != "" && !textutil.IsLoopback(a.addr) {
				v.wrong(a.field, "%s is not a loopback address: set rpc.tls {ca, cert, key}, or rpc.insecure: true on an isolated test network", a.addr)
				break
			}
		}
	}
}

// replicated checks the cluster-wide settings.
func (v *validation) replicated() {
	for _, e := range v.settings().Wrong() {
		v.wrong("cluster."+e.Location, "%s", e.Message)
	}
}

func (v *validation) rest() {
	if !slices.Contains([]string{"group", "pid_namespace"}, v.Exec.Isolation) {
		v.wrong("exec.isolation", "%q is not one of group, pid_namespace", v.Exec.Isolation)
	}
	if c := v.Exec.Cgroup; c != guardian.CgroupAuto && c != guardian.CgroupOff && !filepath.IsAbs(c) {
		v.wrong("exec.cgroup", "%q must be auto, off or the absolute path of a cgroup v2", c)
	}
	if n := v.Exec.Logs.MaxSize; n < guardian.MinLogSize || n > guardian.MaxLogSize {
		v.wrong("exec.logs.max_size", "%d bytes is not between 64KiB and 1TiB", n)
	}
	if n := v.Exec.Logs.MaxFiles; n < 1 || n > guardian.MaxLogFiles {
		v.wrong("exec.logs.max_files", "%d is not between 1 and %d", n, guardian.MaxLogFiles)
	}
	if age := v.Exec.Logs.MaxAge; age < time.Minute {
		v.wrong("exec.logs.max_age", "%s is too short: use at least 1m", age)
	}
	if n := v.Exec.Logs.MaxTotal; n != 0 && n < 1<<20 {
		v.wrong("exec.logs.max_total", "%d bytes is too small: use at least 1MiB", n)
	}
	v.containers()
	v.volumes()
	for i, m := range v.Manifests {
		for _, e := range m.WithDefaults().Validate() {
			v.wrong(fmt.Sprintf("supervisors[%d].%s", i, e.Location), "%s", e.Message)
		}
	}
}
