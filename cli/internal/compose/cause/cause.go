// Package cause describes why a Compose project is refused, so that package override can propose a remedy.
package cause

import "github.com/compose-spec/compose-go/v2/types"

// Kind is a kind of refusal.
type Kind uint8

// The values of Kind, with the meaning of Cause.Subject.
const (
	Unsupported   Kind = iota // a word for x-supnode.accept
	Exposed                   // a variable that may be secret
	Unset                     // a variable that Docker would make empty
	NetworkDriver             // a network
	NetworkMode
	VolumeDriver // a volume
	Mount        // the target of a bind mount that cannot be converted
	HostPath     // the target of a bind mount that the nodes may refuse
	Replicas
	AlwaysRestarted
	NeverHealthy // a dependency
	Constraint   // a placement constraint
)

// Cause is the reason for a refusal.
type Cause struct {
	Kind    Kind
	Subject string
	Service // zero for Unset
}

// Service is a service or a job.
type Service struct {
	types.ServiceConfig
	Section    string         // services or jobs
	Extra      map[string]any // the fields of x-supnode
	Replicated bool
}

// UnsetWord returns the word for x-supnode.accept that makes an unset variable empty.
func UnsetWord(variable string) string { return "unset." + variable }

// Further words for x-supnode.accept.
const (
	ExternalWord = "external-network" // nothing replaces the proxy on an external network
	MissingWord  = "missing-mounts"   // a read-only directory that does not exist is mounted empty
)
