package supervisor

import (
	"encoding/json"
	"errors"
)

// Strategy determines which children restart when one of them fails (S7–S9, S34).
type Strategy string

// The four OTP strategies.
const (
	OneForOne       Strategy = "one_for_one"
	OneForAll       Strategy = "one_for_all"
	RestForOne      Strategy = "rest_for_one"
	SimpleOneForOne Strategy = "simple_one_for_one"
)

// Restart determines which exits cause a child to be restarted (S1–S3).
type Restart string

// The three OTP restart types.
const (
	Permanent Restart = "permanent"
	Transient Restart = "transient"
	Temporary Restart = "temporary"
)

// AutoShutdown determines when the exit of significant children stops their supervisor (S38).
type AutoShutdown string

// The values of AutoShutdown.
const (
	NeverShutdown  AutoShutdown = "never"
	AnySignificant AutoShutdown = "any_significant"
	AllSignificant AutoShutdown = "all_significant"
)

// StopOrder is the order in which a supervisor stops its children (S13).
type StopOrder string

// The values of StopOrder. The default is StopReverse.
const (
	StopReverse  StopOrder = "reverse"  // one at a time, in reverse start order
	StopTogether StopOrder = "together" // concurrently
)

// ExitReason describes how an incarnation exited (S5).
type ExitReason string

// The exit reasons of S5.
const (
	ExitNormal   ExitReason = "normal"    // a behavior stopped without error, or a command exited with status 0
	ExitShutdown ExitReason = "shutdown"  // stopped on request
	ExitKilled   ExitReason = "killed"    // did not stop in time
	ExitError    ExitReason = "error"     // error, panic, non-zero status, signal, init failure
	ExitNodeDown ExitReason = "node_down" // its node was lost
)

// Built-in reasons for a supervisor to stop. Callers may also supply their own.
const (
	ReasonShutdown            = "shutdown"
	ReasonMaxRestartsExceeded = "max_restarts_exceeded"
	ReasonStepLimitExceeded   = "step_limit_exceeded" // a bug in supnode kept the supervisor in a loop
)

// Exceeded is the action to take when the restart intensity is exceeded (S15).
type Exceeded string

// The values of Exceeded. The default is ExceededStop.
const (
	ExceededStop Exceeded = "stop" // the supervisor stops, as in OTP
	ExceededWait Exceeded = "wait" // the restart is delayed until the window allows it
)

// Intensity bounds restarts: at most MaxRestarts within any window of length Within (S15).
//
// Leave Spec.Intensity nil for [DefaultIntensity], or use [NoRestarts] to give up at the first crash. Otherwise
// set MaxRestarts. Only with ExceededWait does its zero select the default, as that of Within always does.
type Intensity struct {
	MaxRestarts int      `json:"max_restarts" required:"false" doc:"Maximum number of restarts in the window. Default: 3." cbor:"1,keyasint"`
	Within      Duration `json:"within" required:"false" doc:"Length of the window in which restarts are counted. Default: 5s." cbor:"2,keyasint"`
	Exceeded    Exceeded `json:"exceeded,omitempty" enum:"stop,wait" doc:"Action when the limit is exceeded: stop (the default) stops the supervisor; wait delays the restart until the window allows it." cbor:"3,keyasint,omitempty" since:"2"`

	// Explicit tells a MaxRestarts of zero from an omitted one. Decoding and exporting set it, and WithDefaults
	// clears it, because it is not stored.
	Explicit bool `json:"-" cbor:"-"`
}

// NoRestarts is the intensity of a supervisor that gives up at the first crash.
var NoRestarts = &Intensity{Within: DefaultIntensity.Within, Explicit: true}

// SetDefaults resets i to DefaultIntensity.
func (i *Intensity) SetDefaults() { *i = DefaultIntensity }

// UnmarshalJSON implements json.Unmarshaler. Missing fields take their defaults.
func (i *Intensity) UnmarshalJSON(b []byte) error {
	type fields Intensity // without this method
	i.SetDefaults()
	if err := json.Unmarshal(b, (*fields)(i)); err != nil {
		return err
	}
	if field, wrong := i.Named(); wrong != "" {
		return errors.New("restart_intensity." + field + ": " + wrong)
	}
	return nil
}

// Named is called by decoders after they have set the fields present in the input. It rejects a
// window of zero, which would be mistaken for the default, by returning the field and a message.
func (i *Intensity) Named() (field, wrong string) {
	i.Explicit = i.MaxRestarts == 0
	if i.Within == 0 {
		return "within", `"0s" is not allowed; use a positive duration, such as "5s"`
	}
	return "", ""
}

// ChildSpec describes a child and how it is supervised. A zero field selects the default; see
// WithDefaults.
//
// The schema, CLI flags and reference documentation are generated from the field tags. A change of a
// field restarts the child, unless the field is tagged change:"set" (a running child adopts the new
// value) or change:"-" (the field is compared separately). A sub-supervisor may have only the fields
// tagged sub:"true". ChildInfo mirrors the fields.
type ChildSpec struct {
	ID              ChildID           `json:"id,omitempty" doc:"Child ID, unique within the supervisor." cbor:"1,keyasint,omitempty" change:"-" sub:"true"`
	Behavior        string            `json:"behavior,omitempty" doc:"Behavior to run: exec for a command, or the name of a registered Go behavior." cbor:"2,keyasint,omitempty"`
	Args            []json.RawMessage `json:"args,omitempty" output:"args" doc:"Arguments of the command or behavior. With behavior: exec, the first is a [Command](#command) and the others are appended to its arguments." cbor:"3,keyasint,omitempty"`
	Restart         Restart           `json:"restart,omitempty" enum:"permanent,transient,temporary" doc:"Restart type: permanent (the default) restarts after any exit, transient only after a failure, temporary never." cbor:"4,keyasint,omitempty" sub:"true"`
	Selector        *Selector         `json:"selector,omitempty" doc:"Node selector. Default: the supervisor's selector." cbor:"5,keyasint,omitempty"`
	ShutdownTimeout *Duration         `json:"shutdown_timeout,omitempty" doc:"Time allowed for a graceful stop before the child is killed. Default: 30s for a command, 1m with a named volume, or 5s for a Go behavior." cbor:"6,keyasint,omitempty"`
	InitTimeout     *Duration         `json:"init_timeout,omitempty" doc:"Time allowed for the child to start. Default: 30s, or 1h for a job, with a named volume, or while a new version has yet to listen on its routed or published port." cbor:"7,keyasint,omitempty"`
	Significant     bool              `json:"significant,omitempty" doc:"Whether the child's exit counts towards the supervisor's auto_shutdown." cbor:"8,keyasint,omitempty" sub:"true"`
	Backoff         *Backoff          `json:"backoff,omitempty" doc:"Delay before restarting after a crash. Default: restart immediately." cbor:"9,keyasint,omitempty"`
	MaxRetries      *int              `json:"max_retries,omitempty" doc:"Number of consecutive restarts after which a transient child that fails again stays down. Requires backoff and one_for_one. Default: unlimited." cbor:"730,keyasint,omitempty" since:"6" change:"set"`
	Require         map[string]string `json:"require,omitempty" doc:"Tags that the node must have." cbor:"12,keyasint,omitempty"`
	MaxPerNode      int               `json:"max_per_node,omitempty" doc:"Maximum number of the supervisor's children on the chosen node, including this one. Default: unlimited." cbor:"13,keyasint,omitempty"`
	SharedPaths     []string          `json:"shared_paths,omitempty" doc:"Host paths that have the same contents on every node, as with NFS. A container that writes to another host path stays on one node." cbor:"1531,keyasint,omitempty" since:"12,optional" change:"set"`
	Scratch         []string          `json:"scratch,omitempty" doc:"Paths that the container's image declares with VOLUME, and whose files may be discarded when it exits. They are on the node's disk." cbor:"1710,keyasint,omitempty" since:"13,optional" change:"set"`
	Names           []string          `json:"names,omitempty" doc:"Global names that resolve to the child on any node." cbor:"21,keyasint,omitempty" since:"2" change:"-"`
	Secrets         map[string]string `json:"secrets,omitempty" doc:"Secrets to deliver, as VARIABLE: SECRET. A command gets environment variables; a behavior calls Context.Secret." cbor:"210,keyasint,omitempty" since:"4"`
	OnDisconnect    OnDisconnect      `json:"on_disconnect,omitempty" enum:"stop,keep" doc:"Action when the node loses its lease: stop (the default) kills the child and restarts it elsewhere; keep leaves a command running and waits for the node. With a named volume, keep is the default where it is supported." cbor:"120,keyasint,omitempty" since:"3"`
	ReplaceAfter    *Duration         `json:"replace_after,omitempty" doc:"With on_disconnect: keep, start a replacement once the node has been down this long. Two copies may then run. Default: never." cbor:"121,keyasint,omitempty" since:"3"`
	After           []ChildID         `json:"after,omitempty" doc:"Earlier siblings that must be available before this child starts or is updated. Requires one_for_one." cbor:"101,keyasint,omitempty" since:"3" change:"set" sub:"true"`
	Update          *Update           `json:"update,omitempty" doc:"Pace of rollouts, drains and rebalancing. Requires one_for_one." cbor:"102,keyasint,omitempty" since:"3" change:"set" sub:"true"`
	Port            int               `json:"port,omitempty" doc:"Port of a command; replica i gets port+i-1. Sets PORT and expands ${PORT} in args, env and probes." cbor:"103,keyasint,omitempty" since:"3"`
	Publish         Publish           `json:"publish,omitempty" doc:"Stable TCP ports at which nodes balance connections over the command's replicas: a port, IP:PORT, an object or a list." cbor:"230,keyasint,omitempty" since:"4" change:"set"`
	Labels          map[string]string `json:"labels,omitempty" doc:"Labels of the command's endpoint, for service discovery. Requires port or a private network." cbor:"231,keyasint,omitempty" since:"4" change:"set"`
	Aliases         []string          `json:"aliases,omitempty" doc:"Host names, besides its ID, at which private containers of the same supervisor reach the child." cbor:"232,keyasint,omitempty" since:"5" change:"set"`
	Route           *Route            `json:"route,omitempty" doc:"Host name at which nodes serve the command over HTTPS and balance requests over its replicas, or an object." cbor:"258,keyasint,omitempty" since:"5" change:"set"`
	Schedule        *Schedule         `json:"schedule,omitempty" doc:"Runs the command or Go behavior at set times instead of continuously." cbor:"170,keyasint,omitempty" since:"3"`
	Reserve         *Reserve          `json:"reserve,omitempty" doc:"Resources that a node must have free for the command. Default: none." cbor:"249,keyasint,omitempty" since:"4"`
	Count           *int              `json:"count,omitempty" doc:"Number of replicas, named ID.1 to ID.N. Valid only in a manifest; applying a new count adds or removes the highest-numbered replicas. Default: one child, named ID." cbor:"-" sub:"true"`
	PerNode         bool              `json:"per_node,omitempty" doc:"Runs one member, named ID@NODE, on every node that has the behavior and matches require. Requires a top-level one_for_one supervisor." cbor:"240,keyasint,omitempty" since:"4"`
	OneOff          bool              `json:"one_off,omitempty" doc:"Set by supnode run --from: applies leave the command running, and exports omit it. Requires restart: temporary, and is not valid in a manifest." cbor:"910,keyasint,omitempty" since:"9"`
	Supervisor      *Spec             `json:"supervisor,omitempty" doc:"Manifest of a sub-supervisor, without a name, in place of a behavior. The sub-supervisor is addressed as SUP/ID." cbor:"20,keyasint,omitempty" sub:"true"`

	// ReplicaOf is the ID of the replica set that the child belongs to. Prepared sets it.
	ReplicaOf ChildID `json:"-" cbor:"100,keyasint,omitempty" since:"3,optional" change:"-" sub:"true"`
	// Explicit is set by WithDefaults.
	Explicit Explicit `json:"-" cbor:"600,keyasint,omitempty" since:"6,optional" change:"set"`
	// ExplicitRouted is set by WithDefaults, for a child with a route and without a named volume.
	ExplicitRouted Explicit `json:"-" cbor:"980,keyasint,omitempty" since:"8,optional" change:"set"`
	// Implied is set by WithDefaults and by the leader. It is nil if nothing is implied.
	Implied *Implied `json:"-" cbor:"1530,keyasint,omitempty" since:"12,optional" change:"-"`

	*FlatCommand `cbor:"-" output:"omit"`
}

// Spec is a supervisor's manifest. As with ChildSpec, documentation is generated from the field
// tags. A running supervisor adopts the fields that are not tagged change:"-". Info mirrors
// the fields.
type Spec struct {
	Name          Name         `json:"name,omitempty" doc:"Supervisor name, unique in the cluster. Generated if omitted at start." cbor:"1,keyasint,omitempty" change:"-"`
	Strategy      Strategy     `json:"strategy,omitempty" enum:"one_for_one,one_for_all,rest_for_one,simple_one_for_one" doc:"Restart strategy. Default: one_for_one." cbor:"2,keyasint,omitempty" change:"-"`
	Selector      *Selector    `json:"selector,omitempty" doc:"Node selector for the children. Default: spread for the replicas of a command, and otherwise local_first, which in an app with a named volume prefers the node that was least loaded at its creation." cbor:"3,keyasint,omitempty"`
	Intensity     *Intensity   `json:"restart_intensity,omitempty" doc:"Limit on the rate of restarts. Default: 3 within 5s; a top-level supervisor of commands without auto_shutdown then waits, as do the sub-supervisors of an app of commands that waits. Any other stops." cbor:"4,keyasint,omitempty"`
	StopOrder     StopOrder    `json:"stop_order,omitempty" enum:"reverse,together" doc:"Order in which children stop: reverse (the default) stops one at a time in reverse start order; together stops them concurrently." cbor:"13,keyasint,omitempty" since:"2"`
	AutoShutdown  AutoShutdown `json:"auto_shutdown,omitempty" enum:"never,any_significant,all_significant" doc:"When the exit of significant children stops the supervisor. Default: never." cbor:"5,keyasint,omitempty"`
	Children      []ChildSpec  `json:"children,omitempty" doc:"Child specs, in start order." cbor:"6,keyasint,omitempty" change:"-"`
	ChildTemplate *ChildSpec   `json:"child_template,omitempty" doc:"Template for the children of a simple_one_for_one supervisor." cbor:"7,keyasint,omitempty" change:"-"`
	MaxChildren   int          `json:"max_children,omitempty" doc:"Maximum number of children of a simple_one_for_one supervisor. Default: unlimited." cbor:"8,keyasint,omitempty"`
	Spread        string       `json:"spread,omitempty" doc:"Node tag across whose values the children are spread." cbor:"12,keyasint,omitempty"`

	Compose bool                     `json:"compose,omitempty" doc:"Follow the rules of a Compose project: a child that cannot start leaves the others running, and new volumes go to one node. Requires a top-level one_for_one supervisor." cbor:"730,keyasint,omitempty" since:"6"`
	Backups map[ChildID]BackupPolicy `json:"backups,omitempty" doc:"How and how often each named volume is backed up, by its name. Default: daily, with the method pause." cbor:"680,keyasint,omitempty" since:"6"`
	Origin  *Origin                  `json:"origin,omitempty" doc:"Set by supnode apply: where the files of the app are kept." cbor:"1530,keyasint,omitempty" since:"12,optional" change:"-"`

	ImageOverrides []ImageOverride `json:"image_overrides,omitempty" doc:"Set by supnode apply --image: the images that have replaced those in the file." cbor:"1690,keyasint,omitempty" since:"13,optional" change:"-"`

	// LacksSelector is set by WithDefaults for an app with a named volume. The leader then chooses the node on
	// which a new app starts, and clears the field.
	LacksSelector bool `json:"-" cbor:"1710,keyasint,omitempty" since:"13,optional" change:"-"`

	// EmptySets holds the children with count 0. Prepared sets it. The cluster also keeps the
	// declarations of a running supervisor's per-node sets here.
	EmptySets []EmptySet `json:"-" cbor:"100,keyasint,omitempty" since:"3,optional" change:"-"`
}
