// Package warning describes manifests that are valid but may not work as intended. It finds the
// warnings that need no replicated state, for the HTTP API, Go callers and `supnode validate` alike.
package warning

// Kind classifies a warning, so that no program has to read its message. The values are part of the
// HTTP API.
type Kind string

// The values of Kind.
const (
	Setting       Kind = "setting"        // a setting probably has another effect than intended
	Placement     Kind = "placement"      // children would not be placed as intended
	Start         Kind = "start"          // a child may be unable to start
	PortConflict  Kind = "port_conflict"  // a child's port is in use on an eligible node
	MissingBundle Kind = "missing_bundle" // a bundle has yet to be uploaded
	DataLoss      Kind = "data_loss"      // retained checkpoints or a container's data would be deleted or left behind
	NewVolume     Kind = "new_volume"     // a named volume does not exist yet
	SharedVolume  Kind = "shared_volume"  // a child would start on a volume that a one-off command is using
	Drift         Kind = "drift"          // the supervisor would still differ from its manifest
	Count         Kind = "count"          // a rollback would change the count of a replica set
)

// Warning is one finding.
type Warning struct {
	Kind    Kind
	Message string
}

// List returns a warning of one kind for each message.
func List(kind Kind, messages ...string) (warnings []Warning) {
	for _, message := range messages {
		warnings = append(warnings, Warning{kind, message})
	}
	return warnings
}

// Split returns the messages and the kinds of warnings. They are transmitted as two lists, because
// the HTTP API documents a list of messages.
func Split(warnings []Warning) (messages, kinds []string) {
	for _, w := range warnings {
		messages, kinds = append(messages, w.Message), append(kinds, string(w.Kind))
	}
	return messages, kinds
}

// Join is the inverse of Split.
func Join(messages, kinds []string) []Warning {
	warnings := List("", messages...)
	for i := range min(len(warnings), len(kinds)) {
		warnings[i].Kind = Kind(kinds[i])
	}
	return warnings
}
