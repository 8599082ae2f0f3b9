// Package escape writes the arguments of a service so that the cluster passes them as they are. Compose has its own
// interpolation, but the cluster judges a service like any other child.
package escape

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	sup "github.com/supnode/supnode/supervisor"
)

// Args returns the escaped arguments of a service's child, or nil if they need no escape. The warning names an
// argument that was probably meant to become the value of one of the service's variables.
func Args(child json.Marshaler, service types.ServiceConfig) (args []string, warning string) {
	var spec sup.ChildSpec
	text, _ := child.MarshalJSON()
	if json.Unmarshal(text, &spec) != nil { // validation explains it
		return nil, ""
	}
	escaped := sup.Spec{Children: []sup.ChildSpec{spec}}.Escaped().Children[0]
	if escaped.FlatCommand != nil { // Escaped has left it alone
		return nil, ""
	}
	command, _ := sup.ParseExecArgs(escaped.Args) // its paths have yet to become digests
	for _, arg := range command.Args {
		name, isEscaped := strings.CutPrefix(arg, "$$")
		if name = strings.Trim(name, "{}"); isEscaped && service.Environment[name] != nil {
			warning = fmt.Sprintf("%s gets the text %s as an argument, as under Docker, because no shell replaces it; "+
				"write ${%s} to pass a value from .env", service.Name, arg[len("$"):], name)
		}
	}
	return command.Args, warning
}
