package config

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/api/backend"
	sup "github.com/supnode/supnode/supervisor"
)

// supervisors reads the manifests as an apply does, so that they get the same errors.
func (l *loader) supervisors() {
	var file struct{ Supervisors []json.RawMessage }
	if json.Unmarshal(l.file.JSON(), &file) != nil { // not a list, which the decoder has reported
		return
	}
	names := map[sup.Name]bool{}
	for i, decoded := range l.in.Supervisors {
		at := fmt.Sprintf("supervisors[%d]", i)
		m, wrong := backend.ParseManifest(file.Supervisors[i])
		switch errs := l.file.Locate(at, wrong); {
		case len(errs) == 0:
		case !slices.Contains(l.undecodedManifests, at) && len(decoded.WithDefaults().Validate()) == 0:
			// Earlier releases accept a few more spellings here, such as a duration of 0 without quotes.
			// A node must still start after an upgrade.
			l.warn("supnode apply would reject %s: %s", errs[0].Field, errs[0].Message)
			m = decoded
		default:
			l.errs, l.wrong[at] = append(l.errs, errs...), true
		}
		switch {
		case decoded.Name == "":
			l.missingf(at, "this supervisor has no name; a name is required in a config file")
		case names[decoded.Name]:
			l.errorf(at+".name", "supervisor %q is listed twice", decoded.Name)
		}
		names[decoded.Name] = true
		l.out.Node.Manifests = append(l.out.Node.Manifests, m)
	}
}
