// Package request validates client commands before they enter the Raft log, and explains what a
// pending command is waiting for.
package request

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"
	"uuid"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/internal/secret"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// MaxSize is the largest encoded command, in bytes.
const MaxSize = 8 << 20

// Envelope is a client command on its way to the leader.
type Envelope struct {
	Command   fsm.Command `cbor:"1,keyasint"`
	Committed bool        `cbor:"2,keyasint,omitempty"` // reply on commit, without waiting for the outcome
}

// ErrNotClientCommand rejects a command that would halt every replica if it entered the log.
var ErrNotClientCommand = errors.New("a request must contain exactly one client command")

// IsClientCommand reports whether c holds exactly one command that clients may submit.
func IsClientCommand(c fsm.Command) bool { return c.Role() != "" }

// IsClaim reports whether c is only a claim to deliver a client's message.
func IsClaim(c fsm.Command) bool {
	is := c.Deliver != nil && c.Deliver.Claim != 0 && c.Request != nil && c.Request.Key != ""
	c.Deliver, c.Request = nil, nil
	return is && c == fsm.Command{}
}

// RequiredRole returns the role needed to submit a client command or a claim.
func RequiredRole(c fsm.Command) sup.Role {
	if c.DeleteSecret != nil && secret.NeedsAdmin(c.DeleteSecret.Name) || c.RevertSecret != nil && secret.NeedsAdmin(c.RevertSecret.Name) {
		return sup.RoleAdmin
	}
	return cmp.Or(c.Role(), sup.RoleOperator)
}

// Prepare validates cmd and returns it with defaults filled in.
func Prepare(cmd fsm.Command) (fsm.Command, error) {
	var errs []sup.FieldError
	switch {
	case cmd.StartSupervisor != nil:
		start := *cmd.StartSupervisor
		start.Spec, errs = prepareTopLevel(start.Spec)
		cmd.StartSupervisor = &start
	case cmd.ApplyManifest != nil:
		apply := *cmd.ApplyManifest
		apply.Spec, errs = prepareTopLevel(apply.Spec)
		cmd.ApplyManifest = &apply
	case cmd.StartChild != nil && cmd.StartChild.Spec != nil:
		start := *cmd.StartChild
		start.Spec = new(*start.Spec)
		*start.Spec, errs = start.Spec.Prepared()
		cmd.StartChild = &start
	case cmd.StartChild != nil:
		errs = validateArgs(cmd.StartChild.Args)
	case cmd.Activate != nil:
		errs = validateArgs(cmd.Activate.Args)
		if id := cmd.Activate.Key.Child; !id.Valid() && (cmd.Activate.Create || !id.IsMember()) {
			errs = append(errs, sup.FieldError{Location: "id", Message: fmt.Sprintf(
				"invalid child ID %.140q: use 1 to %d letters, digits, _, - and non-leading dots", id, sup.MaxChildID)})
		}
	case cmd.RollingRestart != nil:
		if d := cmd.RollingRestart.Healthy; d < 0 || d > sup.MaxMinHealthyTime {
			errs = []sup.FieldError{
				{
					Location: "min_healthy_time", Message: fmt.Sprintf("%s is not between 0s and %s",
						d, sup.MaxMinHealthyTime),
				},
			}
		}
	case cmd.PutSecret != nil && cmd.PutSecret.Owner != "":
		if put := cmd.PutSecret; put.Name != "" || !sup.ChildID(put.Owner).Valid() {
			errs = []sup.FieldError{
				{
					Location: "name",
					Message:  "a generated secret belongs to a top-level supervisor, and has no name of its own",
				},
			}
		} else if len(put.Value) > sup.MaxSecret {
			errs = []sup.FieldError{
				{
					Location: "value", Message: fmt.Sprintf("a secret may have %d bytes, not %d",
						sup.MaxSecret, len(put.Value)),
				},
			}
		}
	case cmd.PutSecret != nil:
		if why := sup.WrongSecretName(cmd.PutSecret.Name); why != "" {
			errs = []sup.FieldError{{Location: "name", Message: why}}
		} else if n := len(cmd.PutSecret.Value); n == 0 || n > sup.MaxSecret {
			errs = []sup.FieldError{{Location: "value", Message: fmt.Sprintf("a secret must have 1 to %d bytes, not %d", sup.MaxSecret, n)}}
		} else if v := string(cmd.PutSecret.Value); v == "\n" || v == "\r\n" { // echo "$UNSET"
			errs = []sup.FieldError{{Location: "value", Message: "the value is an empty line"}}
		}
	case cmd.ChangeTokens != nil:
		errs = validateTokens(cmd.ChangeTokens)
	case cmd.SetMaintenance != nil:
		errs = sup.Maintenance{Message: cmd.SetMaintenance.Message, Allow: cmd.SetMaintenance.Allow}.Validate()
	case cmd.SetName != nil:
		if why := sup.WrongGlobalName(cmd.SetName.Name); why != "" {
			errs = []sup.FieldError{{Location: "name", Message: why}}
		}
	}
	if len(errs) > 0 {
		return cmd, sup.InvalidSpec(errs)
	}
	return cmd, nil
}

// prepareTopLevel is Spec.Prepared for a top-level supervisor, which must have a name.
func prepareTopLevel(spec sup.Spec) (sup.Spec, []sup.FieldError) {
	spec, errs := spec.Prepared()
	if spec.Name == "" {
		errs = append(errs, sup.FieldError{Location: "name", Message: "a supervisor needs a name"})
	}
	return spec, errs
}

// WithEarlierIntensity returns a prepared command as an earlier release has recorded it, if its manifest left out
// restart_intensity. Sub-supervisors gave up before format 13, and the top level before format 12, so each call goes one
// step back. ok is false if the manifest cannot have left it out, or has the same default as then.
func WithEarlierIntensity(cmd fsm.Command) (_ fsm.Command, ok bool) {
	var spec *sup.Spec
	if cmd.StartSupervisor != nil {
		cmd.StartSupervisor = new(*cmd.StartSupervisor)
		spec = &cmd.StartSupervisor.Spec
	} else if cmd.ApplyManifest != nil {
		cmd.ApplyManifest = new(*cmd.ApplyManifest)
		spec = &cmd.ApplyManifest.Spec
	}
	if spec == nil {
		return cmd, false
	}
	if slices.ContainsFunc(spec.Children, hasWaitingSubtree) {
		*spec = spec.Clone()
		stopSubtrees(spec)
		return cmd, true
	}
	if !WaitsByDefault(spec) {
		return cmd, false
	}
	spec.Intensity = new(sup.DefaultIntensity)
	return cmd, true
}

// WaitsByDefault reports whether a prepared manifest has the restart intensity that it gets by leaving that out.
func WaitsByDefault(s *sup.Spec) bool {
	in := *s.Intensity
	in.Exceeded = ""
	return s.Intensity.Waits() && in == sup.DefaultIntensity
}

func hasWaitingSubtree(c sup.ChildSpec) bool {
	return c.Supervisor != nil && WaitsByDefault(c.Supervisor)
}

func stopSubtrees(s *sup.Spec) {
	for _, c := range s.Children {
		if hasWaitingSubtree(c) {
			c.Supervisor.Intensity = new(sup.DefaultIntensity)
			stopSubtrees(c.Supervisor)
		}
	}
}

// Identify returns the idempotency record of cmd. If key is empty, it generates one.
func Identify(cmd fsm.Command, key string) (*fsm.Request, error) {
	cmd.Request = nil
	if start := cmd.StartSupervisor; start != nil {
		same := *start
		same.Home = "" // a retry through another node is the same request
		cmd.StartSupervisor = &same
	}
	if apply := cmd.ApplyManifest; apply != nil {
		same := *apply
		same.Home = ""
		cmd.ApplyManifest = &same
	}
	if stop := cmd.StopSupervisor; stop != nil {
		same := *stop
		same.KeepData = false // Handle.Stop omits it until the cluster is upgraded
		cmd.StopSupervisor = &same
	}
	b, err := rpc.Encode(cmd)
	if err != nil {
		return nil, fmt.Errorf("encode the request: %w", err)
	}
	if err := CheckKey(key); err != nil {
		return nil, err
	}
	if err := checkSize(b); err != nil {
		return nil, err
	}
	if err := CheckDecodable(b); err != nil {
		return nil, err
	}
	// Earlier releases record neither replica sets nor explicit defaults, and may have seen this request.
	if key != "" && (cmd.StartSupervisor != nil || cmd.ApplyManifest != nil || cmd.StartChild != nil) {
		needs, _ := format.Needs(cmd)
		for _, f := range []feature.Feature{
			feature.ReplicaSets, feature.VolumeDefaults, feature.ProtectedStarts, feature.CommandDefaults, feature.ExplicitProjects,
		} {
			if f.In(needs) || f == feature.ReplicaSets && cmd.StartChild != nil {
				continue
			}
			if b, err = rpc.Encode(format.For(cmd, int(f)-1)); err != nil {
				return nil, fmt.Errorf("encode the request: %w", err)
			}
			break
		}
	}
	sum := sha256.Sum256(b)
	r := &fsm.Request{Key: key, Hash: sum[:]}
	if key == "" {
		r.Key, r.Own = uuid.NewV4().String(), true
	}
	return r, nil
}

func checkSize(encoded []byte) error {
	if len(encoded) <= MaxSize {
		return nil
	}
	return &sup.Problem{Code: sup.CodePayloadTooLarge, Bound: MaxSize,
		Detail: fmt.Sprintf("the request is %d bytes, over the limit of %d: split it, or store large data elsewhere",
			len(encoded), MaxSize)}
}

// CheckDecodable rejects an encoded command that replicas could not decode, which happens when it
// contains invalid UTF-8.
func CheckDecodable(encoded []byte) error {
	var c fsm.Command
	if err := rpc.Decode(encoded, &c); err != nil {
		return sup.InvalidSpec([]sup.FieldError{{Location: "request", Message: fmt.Sprintf("contains text that is not UTF-8: %s", err)}})
	}
	return nil
}

// CheckKey validates an idempotency key.
func CheckKey(key string) error {
	switch {
	case len(key) > fsm.MaxKey:
		return sup.InvalidSpec([]sup.FieldError{{Location: "Idempotency-Key", Message: fmt.Sprintf("is longer than %d bytes", fsm.MaxKey)}})
	case !utf8.ValidString(key):
		return sup.InvalidSpec([]sup.FieldError{{Location: "Idempotency-Key", Message: "is not UTF-8"}})
	}
	return nil
}

// OutcomeUnknown returns the error for an operation on a child that may or may not have taken
// effect.
func OutcomeUnknown(k sup.Key, detail string) *sup.Problem {
	return &sup.Problem{Code: sup.CodeOutcomeUnknown, Supervisor: k.Supervisor, Child: k.Child, Detail: detail}
}

func validateArgs(raw [][]byte) []sup.FieldError {
	args := make([]json.RawMessage, len(raw))
	for i, a := range raw {
		args[i] = a
	}
	return sup.ValidateArgs(args)
}
