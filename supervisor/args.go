package supervisor

import (
	"encoding/json"
	"fmt"

	"github.com/supnode/supnode/internal/actors/stored"
)

// Args encodes values as JSON for ChildSpec.Args. Like a checkpoint, a value must survive the encoding, which a
// struct with only unexported fields does not, for example. An error is reported when the spec is validated.
func Args(values ...any) []json.RawMessage {
	args := make([]json.RawMessage, len(values))
	for i, v := range values {
		raw, err := json.Marshal(v)
		if err == nil {
			err = stored.VerifyArgument(raw, v)
		}
		if err != nil {
			raw = []byte(noJSON + err.Error())
		}
		args[i] = raw
	}
	return args
}

// noJSON prefixes an argument that holds an encoding error instead of JSON.
const noJSON = "\x00"

// argError returns the reason an argument is invalid, or "".
func argError(arg json.RawMessage) string {
	switch {
	case len(arg) > 0 && arg[0] == noJSON[0]:
		return fmt.Sprintf("cannot encode the value as JSON: %s", arg[1:])
	case !json.Valid(arg):
		return "this is not JSON"
	}
	return ""
}

// ValidateArgs returns the errors in the args of a simple_one_for_one child.
func ValidateArgs(args []json.RawMessage) []FieldError {
	var v validator
	v.args("", ChildSpec{Args: args})
	return v.errors
}
