package supervisor

import (
	"fmt"
	"time"
)

// EventCheckpointsEvicted reports that retained checkpoints were deleted to stay within a limit.
const EventCheckpointsEvicted EventType = "checkpoints_evicted"

// Revision describes a manifest that was started or applied successfully.
type Revision struct {
	Revision    uint64    `json:"revision" doc:"Revision number, starting at 1."`
	Time        time.Time `json:"time" doc:"When the revision was recorded."`
	Children    int       `json:"children" doc:"Number of direct children, counting each replica."`
	Changes     []Change  `json:"changes" doc:"The first ten differences from the previous revision."`
	MoreChanges int       `json:"more_changes,omitempty" doc:"Number of further differences."`
	Images      []Image   `json:"images,omitempty" doc:"Container images of the revision, with their digests." since:"4,optional"`
	By          string    `json:"by,omitempty" doc:"Name of the token that applied it." since:"5"`
}

// Attempt is an apply or a rollback that added no revision. Either it failed, or it restored the last revision after
// a failure.
type Attempt struct {
	Revision uint64    `json:"revision" doc:"The last revision at that time."`
	Time     time.Time `json:"time" doc:"When the apply ended."`
	By       string    `json:"by,omitempty" doc:"Name of the token that applied it."`
	Images   []Image   `json:"images,omitempty" doc:"Up to 4 container images of its manifest, with their digests."`
	Code     Code      `json:"code,omitempty" doc:"Why it failed. Omitted if it restored the revision."`
	Child    Name      `json:"child,omitempty" doc:"Path of the child at which it failed."`
	Detail   string    `json:"detail,omitempty" output:"none" doc:"Explains the failure, unless that would quote a program's output."`
}

// Export is a manifest read back from the cluster.
type Export struct {
	Manifest Spec
	// ETag identifies the supervisor's last edit. An apply that is conditional on it fails with
	// CodeETagMismatch if the supervisor has been edited since.
	ETag string
}

// CheckETag returns the problem of a conditional apply that expects want while the etag of
// supervisor n is current, or nil if they match.
func CheckETag(n Name, want, current string) *Problem {
	if want == current {
		return nil
	}
	return &Problem{Code: CodeETagMismatch, Supervisor: n, Detail: fmt.Sprintf(
		"supervisor %q has changed: its etag is %q, not %.64q; review the changes and try again", n, current, want)}
}

// ConflictError means that the current status of a supervisor or child does not allow the operation.
type ConflictError struct{ Supervisor Name }

func (e *ConflictError) Error() string {
	return fmt.Sprintf("the operation conflicts with the current state of supervisor %q", e.Supervisor)
}

// NotRetainedError means that a revision or the data of a stopped supervisor is not available.
type NotRetainedError struct{ Supervisor Name }

func (e *NotRetainedError) Error() string {
	return fmt.Sprintf("the requested data of supervisor %q is not retained", e.Supervisor)
}

// ETagMismatchError means that a supervisor was edited after its etag was read.
type ETagMismatchError struct{ Supervisor Name }

func (e *ETagMismatchError) Error() string {
	return fmt.Sprintf("supervisor %q has changed", e.Supervisor)
}
