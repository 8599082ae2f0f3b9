package supervisor

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Mount is an element of a command's volumes (docs/guides/volumes.md). Exactly one of Volume and
// HostPath is set.
type Mount struct {
	Volume   ChildID // the name of a volume, which follows the rules for child IDs
	HostPath string
	Target   string // the path in the container, or "" without an image
	ReadOnly bool
}

// ParseMount splits a valid element of ExecArgs.Volumes.
func ParseMount(text string) Mount {
	source, rest, _ := strings.Cut(text, ":")
	target, mode, _ := strings.Cut(rest, ":")
	m := Mount{HostPath: source, ReadOnly: mode == "ro"}
	if target != "" {
		m.Target = path.Clean(target)
	}
	if ChildID(source).Valid() {
		m.Volume, m.HostPath = ChildID(source), ""
	}
	return m
}

// Mounts returns the volumes of a worker.
func (c ChildSpec) Mounts() (mounts []Mount) {
	for _, text := range c.anyCommand().volumes() {
		mounts = append(mounts, ParseMount(text))
	}
	return mounts
}

// VolumeInfo describes a named volume.
type VolumeInfo struct {
	Supervisor Name         `json:"supervisor" doc:"The top-level supervisor to which the name belongs."`
	Name       ChildID      `json:"name"`
	Node       NodeName     `json:"node,omitempty" doc:"The node that holds the bound copy. It is absent until the first user starts."`
	Copy       string       `json:"copy,omitempty" output:"none" doc:"The ID of the bound copy, on which users start."`
	Version    uint64       `json:"version,omitempty" doc:"Increases when a user starts or the binding changes."`
	Copies     []VolumeCopy `json:"copies,omitempty" doc:"The copies on the nodes that answered."`
	Users      []string     `json:"users,omitempty" output:"none" doc:"Up to 100 children that use the volume."`
	InUse      bool         `json:"in_use,omitempty" doc:"A user is placed on a node, so it may be running."`
	Problem    string       `json:"problem,omitempty" output:"none" doc:"The reason why no user can start."`
	LastUsed   *time.Time   `json:"last_used,omitempty" doc:"The last use of the bound copy that the cluster has recorded." since:"6"`
}

// VolumeCopy is a directory that holds the data of a volume, or once did.
type VolumeCopy struct {
	ID       string     `json:"id" output:"none"`
	Node     NodeName   `json:"node"`
	State    CopyState  `json:"state" enum:"staged,active,retired" doc:"A staged copy is incomplete or not yet bound. A retired copy was replaced."`
	Path     string     `json:"path" output:"none" doc:"The directory on the node."`
	Size     *int64     `json:"size,omitempty" doc:"The bytes that the copy takes on its disk. The size of a large copy is absent until it has been measured, and may lag." since:"6"`
	LastUsed *time.Time `json:"last_used,omitempty" doc:"When the copy became the current one or a child last had it, to within a minute." since:"6"`
}

// CopyState is the state of a VolumeCopy.
type CopyState string

// The CopyStates.
const (
	CopyStaged  CopyState = "staged"
	CopyActive  CopyState = "active"
	CopyRetired CopyState = "retired"
)

// VolumeNotFoundError means that a volume, or the requested copy of it, does not exist.
type VolumeNotFoundError struct{ Name string }

func (e *VolumeNotFoundError) Error() string {
	return fmt.Sprintf("volume %q or the requested copy of it does not exist", e.Name)
}

// hasNamedVolumes reports whether any of the command's volumes is not a host path.
func (a *ExecArgs) hasNamedVolumes() bool {
	return slices.ContainsFunc(a.Volumes, func(text string) bool { return ParseMount(text).Volume != "" })
}

// volumeVariable matches ${VOLUME:name}, but not a shell's ${VOLUME:-default}.
var volumeVariable = regexp.MustCompile(`\$\{VOLUME:(\w[\w.-]*)\}`)

// execVolumes validates the field volumes and the references to it.
func (v *validator) execVolumes(o *object, a *ExecArgs) {
	if len(a.Volumes) > MaxVolumes {
		o.wrong("volumes", "too many volumes: %d (the limit is %d)", len(a.Volumes), MaxVolumes)
		return
	}
	var targets []string
	var names []ChildID
	for _, text := range a.Volumes {
		m, parts := ParseMount(text), strings.SplitN(text, ":", 3)
		switch {
		case !o.roots.image && (m.Volume == "" || len(parts) > 1):
			o.wrong("volumes",
				"%.200q requires image; without one, list only the names of volumes and refer to them as ${VOLUME:name}", text)
		case !o.roots.image:
		case !path.IsAbs(m.Target) || m.Target == "/" || len(parts) == 3 && !m.ReadOnly && parts[2] != "rw" ||
			strings.Contains(text, "\x00"):
			o.wrong("volumes", "%.200q is not HOST_PATH:CONTAINER_PATH or NAME:CONTAINER_PATH, optionally followed by :ro", text)
		case m.Volume == "" && !path.IsAbs(m.HostPath) && !(o.roots.files && strings.HasPrefix(text, FilesDir)) &&
			!(o.roots.bundle && strings.HasPrefix(text, "${BUNDLE_DIR}")):
			o.wrong("volumes",
				"%.200q is not the name of a volume, an absolute path on the node, or in the child's ${FILES_DIR} or ${BUNDLE_DIR}",
				m.HostPath)
		case slices.Contains(targets, m.Target):
			o.wrong("volumes", "%.200q is mounted twice", m.Target)
		}
		targets, names = append(targets, m.Target), append(names, m.Volume)
	}
	if !a.hasNamedVolumes() { // the text may be meant for a shell
		return
	}
	for _, match := range volumeVariable.FindAllSubmatch(inJSON(a), -1) {
		if !slices.Contains(names, ChildID(match[1])) {
			o.wrong("volumes", "the command refers to %.200s, which is not listed here", match[0])
			return
		}
	}
}

// volumeUser refuses a child with a named volume if more than one copy of it could run.
func (v *validator) volumeUser(at string, c ChildSpec) {
	var what string
	switch {
	case v.inTemplate:
		what = "a template"
	case c.Count != nil && *c.Count > 1:
		what = fmt.Sprintf("a child with count %d", *c.Count)
	case v.copies > 1:
		what = "a child of a sub-supervisor with a count above 1"
	case c.PerNode:
		what = "a child with per_node"
	case c.ReplaceAfter != nil:
		what = "a child with replace_after"
	default:
		return
	}
	v.add(at+"args[0].volumes", "%s cannot have a named volume, which is on one node; list each child separately, or use a host path", what)
}
