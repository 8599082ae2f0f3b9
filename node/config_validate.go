package node

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/internal/container/podman"
	"github.com/supnode/supnode/internal/datadir/identity"
	"github.com/supnode/supnode/internal/datadir/store"
	"github.com/supnode/supnode/internal/manifest/gospec"
	"github.com/supnode/supnode/internal/textutil"
	"github.com/supnode/supnode/node/internal/consensus/bootstrap"
	"github.com/supnode/supnode/node/internal/consensus/replica"
	"github.com/supnode/supnode/node/internal/guardian"
	sup "github.com/supnode/supnode/supervisor"
)

// Validate returns the joined *FieldError of every invalid field, or nil. Like Start, it accepts
// unset fields that have a default.
func (c Config) Validate() error {
	var errs []error
	for _, wrong := range c.WithDefaults().Wrong() {
		errs = append(errs, wrong)
	}
	return errors.Join(errs...)
}

// Wrong returns an error for each invalid field. It does not apply defaults.
func (c Config) Wrong() []*FieldError {
	v := validation{Config: c}
	v.node()
	v.servers()
	v.reach()
	v.replicated()
	v.rest()
	_, wrong := c.Publish.prefixes()
	_, wrongRoutes := c.Routes.parse()
	return append(append(v.errs, wrong...), wrongRoutes...)
}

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
				v.wrong("rpc.advertise",
					"%s is a loopback address, but cluster.servers[%d] is at %s: set an address that other hosts can reach",
					v.RPC.Advertise, i, s.Addr)
				break
			}
		}
	}
	if !v.voter() {
		for i, s := range v.Servers {
			if s.Addr != "" && (s.Addr == v.RPC.Listen || s.Addr == v.RPC.Advertise) {
				v.wrong("node.name",
					"%q is not in cluster.servers, but its address %s belongs to cluster.servers[%d] (%q): one of the names is mistyped",
					v.Name, s.Addr, i, s.Name)
			}
		}
	}
	if v.RPC.TLS == nil && !v.RPC.Insecure {
		for _, a := range []struct{ field, addr string }{{"rpc.listen", v.RPC.Listen}, {"rpc.advertise", v.RPC.Advertise}} {
			if a.addr != "" && !textutil.IsLoopback(a.addr) {
				v.wrong(a.field,
					"%s is not a loopback address: set rpc.tls {ca, cert, key}, or rpc.insecure: true on an isolated test network", a.addr)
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
		for _, e := range append(m.WithDefaults().Validate(), gospec.Errors("", &m)...) {
			v.wrong(fmt.Sprintf("supervisors[%d].%s", i, e.Location), "%s", e.Message)
		}
	}
}

func (v *validation) containers() {
	c := v.Exec.Containers
	for _, glob := range c.Images {
		first, _, hasPath := strings.Cut(glob, "/")
		switch {
		case first == "" || (guardian.Allow{"/" + glob}).Check() != nil:
			v.wrong("exec.containers.images",
				"%q is not a valid glob; * matches within a path element, and ** as a whole element across elements",
				glob)
		case strings.ContainsAny(path.Base(glob), ":@"), !hasPath && glob != "**" && glob != podman.Uploaded:
			v.wrong("exec.containers.images",
				"%q matches no image; give the registry and path without a tag, such as docker.io/library/nginx", glob)
		}
	}
	for _, glob := range c.Volumes {
		if (guardian.Allow{glob}).Check() != nil {
			v.wrong("exec.containers.volumes", "%q is not a glob of absolute paths, such as /srv/**", glob)
		}
	}
	switch {
	case len(c.Images) == 0:
	case !v.Exec.Enabled:
		v.wrong("exec.containers", "requires exec.enabled: true")
	case v.Exec.Isolation != string(guardian.Group):
		v.wrong("exec.containers", "requires exec.isolation: group, because Podman must see the host's processes and mounts")
	}
}

func (v *validation) volumes() {
	if v.Exec.Volumes == "" {
		return
	}
	root, err := filepath.Abs(v.Exec.Volumes)
	data, _ := filepath.Abs(v.DataDir)
	if err != nil {
		v.wrong("exec.volumes", "%s", err)
	} else if inside, err := filepath.Rel(data, root); err == nil && filepath.IsLocal(inside) {
		v.wrong("exec.volumes", "%s is inside node.data_dir, which some repairs empty; choose another directory", root)
	}
}

// checkStoredData loads what Start would load, while the previous binary still uses it. A failure after
// the execve would kill the node's commands.
func (c Config) checkStoredData() error {
	hadRaft, err := identity.Check(c.DataDir, c.Name)
	if err != nil {
		return err
	}
	if err := bundle.CheckStore(filepath.Join(c.DataDir, bundle.StoreDir)); err != nil {
		return fmt.Errorf("open the bundle store: %w", err)
	}
	dir := filepath.Join(c.DataDir, identity.RaftDir)
	switch _, err := os.Stat(store.Path(dir)); {
	case !hadRaft && !c.voter():
		return nil
	case errors.Is(err, os.ErrNotExist) && len(c.Servers) == 1: // it would found another cluster
		return fmt.Errorf(
			"cluster.servers lists only this node, which is an agent; list the servers, and promote it with `supnode servers add %s`",
			c.Name)
	case errors.Is(err, os.ErrNotExist):
		return nil
	}
	began := time.Now()
	if err := loadRaftData(dir); err != nil {
		return err
	}
	if took := time.Since(began); took > maxLoadTime {
		return fmt.Errorf("loading %s took %s, which leaves too little of the lease; try again when the host is less busy",
			dir, took.Round(time.Second))
	}
	return nil
}

// maxLoadTime is half of the lease that covers a restart in place.
const maxLoadTime = 15 * time.Second

// loadRaftData needs no retry of its own. store.Open repeats a load that a write has disturbed, and the
// newest snapshot is deleted only after two more have been taken.
func loadRaftData(dir string) error {
	st, err := store.Open(store.Options{Dir: dir, Verify: fsm.Verify, Fatal: func(error) {}, DryRun: true})
	if err != nil {
		return err
	}
	defer st.Close()
	_, err1 := replica.HasLog(st)
	_, err2 := replica.LoadMembership(st.Stable())
	_, err3 := bootstrap.LoadFounders(st.Stable())
	snapshots, err4 := st.Snapshots().List()
	if err := errors.Join(err1, err2, err3, err4); err != nil || len(snapshots) == 0 {
		return err
	}
	meta, content, err := st.Snapshots().Open(snapshots[0].ID)
	if err == nil {
		defer content.Close()
		err = replica.VerifySnapshot(content, meta.Index)
	}
	if err != nil {
		return fmt.Errorf("cannot load snapshot %s in %s: %w", snapshots[0].ID, dir, err)
	}
	return nil
}
