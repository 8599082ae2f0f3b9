package guardian

import (
	"context"
	"errors"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/internal/container/podman"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/account"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
)

// Config configures a [Runner].
type Config struct {
	Node    sup.NodeName
	NodeID  string // the node's UUID, from which the process mark is derived
	DataDir string // where Logs are by default: DataDir/logs/SUP/CHILD.log
	Logs    *Logs

	// Lock is the result of [Acquire]. The runner takes ownership of it.
	Lock *Lock
	// Listener is the node's TCP listener, or nil. The guardian keeps a duplicate open until every
	// command is dead, so a refused connection proves that none is running (P0).
	Listener syscall.Conn

	// Crash is the file to which package crash directs fatal errors, or nil. The guardian reads it
	// after this process dies.
	Crash *os.File

	// Keeper, if set, holds what [Reclaim] needs after a crash. The guardian then watches it instead of this process.
	Keeper *inplace.Keeper

	Allow      Allow
	DenyEnv    Deny
	Users      Users
	Accounts   Accounts
	InheritEnv Deny         // further variables that a command of another user inherits
	Isolation  Isolation    // default Group
	Cgroup     string       // parent cgroup: CgroupAuto (default), CgroupOff or a directory
	Executable string       // the guardian's binary; default this program
	Logger     hclog.Logger // default none

	// MemoryReserve is the memory that commands must leave free, if the cgroup can enforce that. It is off unless positive.
	MemoryReserve sup.Size

	// Bundles is nil if commands cannot use uploaded files.
	Bundles Bundles
	// Containers is nil if commands cannot have an image. Volumes lists the paths that they may mount.
	Containers *podman.Engine
	Volumes    Allow
	// NamedVolumes is nil if commands cannot have them.
	NamedVolumes Volumes

	// Network is nil if containers cannot be private.
	Network Network
	// Failures collects the failures of the loops that serve private networks. It may be nil.
	Failures *health.Tasks

	// Door serves the child socket of an incarnation until the listener is closed. If it is nil,
	// commands get no child socket.
	Door func(at net.Listener, k sup.Key, inc sup.Incarnation)

	pool   *account.Pool // from Accounts, or nil
	mounts *appMounts    // likewise

	ping         time.Duration // default pingInterval
	survivorWait time.Duration // replaces maxSurvivorWait in tests
}

// Network is the node's knowledge of the cluster's ports and names.
type Network interface {
	// Siblings returns the host names for a private container, and whether the node knows of that
	// container yet. outdated is closed when the results may have changed.
	Siblings(sup.Key, sup.Incarnation) (names []string, listed bool, outdated <-chan struct{})
	// ServeSiblings serves the listener of a private container until remove closes it.
	ServeSiblings(sup.Key, inplace.Socket) (remove func())
	// ServeMappedPort serves the host's port of a container until remove closes it.
	ServeMappedPort(sup.Key, sup.Incarnation, inplace.Socket) (remove func())
	// ServeDNS serves the name server of a private container until remove closes its sockets.
	ServeDNS(hosts string, udp, tcp *os.File) (remove func())
	// Reserves reports whether a spec names a port, which must then not be assigned.
	Reserves(port int) bool
}

// Bundles provides the unpacked trees of bundles.
type Bundles interface {
	// Acquire fetches and unpacks a bundle if necessary, and keeps its tree until release is called.
	Acquire(context.Context, sup.Digest) (release func(), err error)
	// Dir returns the directory of a tree, without symbolic links, and whether it exists.
	Dir(sup.Digest) (dir string, ok bool)
	// Copy makes a writable copy of an acquired tree. An ID of -1 stands for the user or group of this
	// process.
	Copy(ctx context.Context, d sup.Digest, uid, gid int) (dir string, remove func() error, err error)
}

// Volumes provides the directories of named volumes.
type Volumes interface {
	// Check returns an error if the node cannot hold volumes.
	Check() error
	// Current returns the directory of a volume's only active copy on this node, or "". It is advisory.
	Current(volume sup.Key) string
	// Open returns the directories that hold the current data of an incarnation's volumes, by name. It
	// creates the volumes that do not exist.
	Open(context.Context, VolumeUser) (map[sup.ChildID]string, error)
}

// VolumeUser is an incarnation that needs its volumes.
type VolumeUser struct {
	Key sup.Key
	Inc sup.Incarnation
	// UID and GID own a command's new volumes. An ID of -1 stands for the user or group of this process.
	UID, GID int
	// Shared, unless it is nil, gets the names of the volumes that a container or another user also has.
	Shared func([]sup.ChildID)
	// Initial is set for a container. It returns the directory of the image over which a volume is
	// mounted, or "" if there is none, and the owner of a volume to which the image contributes nothing.
	Initial func(name sup.ChildID) (dir string, uid, gid int, err error)
}

// Isolation selects how commands are contained.
type Isolation string

// Values of exec.isolation.
const (
	// Group tracks a command by its process group and descendants.
	Group Isolation = "group"
	// PIDNamespace makes the guardian the first process of a PID namespace: the kernel kills all commands with it, however
	// it dies. It needs root. Commands see their own pids and /proc.
	PIDNamespace Isolation = wire.PIDNamespace
)

// Special values of exec.cgroup.
const (
	CgroupAuto = "auto" // supnode's own cgroup, if delegated to it
	CgroupOff  = "off"
)

// Users lists the names or IDs of the users that commands may run as. The first is the default, and may be
// "auto" for the account of the app. An empty list allows only the app's account, or else supnode's own user.
type Users []string

// Accounts lets a node that runs as root give each app an account of its own.
type Accounts struct {
	Dir string // records their apps; if it is empty, there are no such accounts
	// The directories in which apps have files. They may be empty.
	Volumes, Uploads string
}

// appMounts is what a node with accounts can give to the commands of apps.
type appMounts struct {
	work    bool
	temp    []string // the directories that each app has to itself
	problem string   // why the others are shared
	// guardianKnows reports whether the running guardian is recent enough.
	guardianKnows func() bool
}

// Health is the status of a [Runner].
type Health struct {
	Alive    bool // the guardian process is running
	Fenced   bool // the session is over: nothing may run
	Commands int  // commands that have not exited

	MemoryWarning string // why Config.MemoryReserve is not kept, or empty
	SharedTemp    string // why apps with accounts share temporary directories, or empty
}

// ErrPauseTooLong is returned by Runner.Pause if its work has not ended in time.
var ErrPauseTooLong = errors.New("the pause has reached its limit")

// An Adopter is given what [Reclaim] has found, and returns the lease of the commands. oom is set if the
// kernel has recently killed a process for lack of memory, which may have been the crashed one.
type Adopter func(remains agent.Remains, oom *sup.Crash) (agent.Lease, error)
