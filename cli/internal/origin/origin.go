// Package origin tells the cluster where the files of an app come from. The leader decides what follows from that
// (node/internal/admission/origin.go).
package origin

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/compose"
	"github.com/supnode/supnode/cli/internal/compose/localdir"
	"github.com/supnode/supnode/supervisor"
)

// Options hold the flags that concern origins.
type Options struct{ confirmed bool }

// AddFlags adds the flags to a command.
func (o *Options) AddFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&o.confirmed, "confirm-origin", false,
		"update the app although it was applied from another Git repository, and accept both from now on")
}

// isFile reports whether the name of an input is that of a file, rather than of stdin or a pipe.
func isFile(name string) bool {
	info, err := os.Stat(name)
	return name != "stdin" && name != "/dev/stdin" && err == nil && info.Mode().IsRegular()
}

// AddTo returns a manifest with the origin of its file. It changes nothing if the file has none, or names its own.
func (o Options) AddTo(manifest []byte, file string) []byte {
	var fields map[string]json.RawMessage
	if !isFile(file) || json.Unmarshal(manifest, &fields) != nil || len(fields) == 0 || fields["origin"] != nil {
		return manifest
	}
	origin := supervisor.Origin{Confirmed: o.confirmed}
	if origin.Remote, origin.Tracked = localdir.RemoteOf(file); origin.Remote == "" {
		return manifest
	}
	text, _ := json.Marshal(origin) // it has only strings and flags
	// Encoding the manifest again could change the bytes of a behavior's arguments.
	members := bytes.TrimSuffix(bytes.TrimSpace(manifest), []byte("}"))
	return slices.Concat(members, []byte(`,"origin":`), text, []byte("}"))
}

// OfProject returns the origin of a Compose project that was loaded from files.
func (o Options) OfProject(p *compose.Project, files []compose.File) (*supervisor.Origin, error) {
	origin, err := localdir.Origin(p.Dir())
	if err != nil {
		return nil, err
	}
	origin.NamedAfterDirectory, origin.Confirmed, origin.Explicit = p.NamedAfterDirectory(), o.confirmed, true
	if !isFile(files[0].Name) {
		return origin, nil
	}
	origin.Remote, origin.Tracked = localdir.RemoteOf(files[0].Name)
	for _, file := range files {
		if name := filepath.Base(file.Name); isFile(file.Name) && !slices.Contains(origin.Files, name) {
			origin.Files = append(origin.Files, name)
		}
	}
	return origin, nil
}
