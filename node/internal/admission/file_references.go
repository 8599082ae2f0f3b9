package admission

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/internal/manifest/envfile"
	sup "github.com/supnode/supnode/supervisor"
)

// fileReference matches ${NAME}, and the form that works in arguments.
var fileReference = regexp.MustCompile(`\$\{(?:SECRET:)?([\w.-]+)\}`)

// checkFileReferences refuses a new or changed command with a file in which the name of a secret would stand in
// place of its value. The mounts of a Compose service are never expanded, as under Docker.
func (r *candidate) checkFileReferences(ctx context.Context) *sup.Problem {
	if !r.isWritten() || r.mode == Drift {
		return nil
	}
	for _, d := range distinctCommands(r.Spec) {
		files := d.spec.UndecidedFiles()
		if len(files) == 0 || d.command().MountsOnly || r.isEarlierProject || r.isUnchanged(d) {
			continue
		}
		names := r.secretVariables(d)
		for _, name := range slices.Sorted(maps.Keys(files)) {
			hasFile := func(other declaration) bool { return reflect.DeepEqual(other.spec.UndecidedFiles()[name], files[name]) }
			if reference := r.findReference(ctx, files[name], names); reference != "" && !r.inherits(d, hasFile) {
				return refuse(d.key, fmt.Sprintf("nothing replaces %s in the file %s of %s, so the program would get that text; "+
					"add `expand: true` to the file, or `expand: false` if the program replaces it", reference, name, d))
			}
		}
	}
	return nil
}

// secretVariables returns the names under which a command gets secrets.
func (r *candidate) secretVariables(d declaration) []string {
	command := d.command()
	names := slices.AppendSeq(slices.Collect(maps.Keys(d.spec.Secrets)), maps.Keys(command.ArgSecrets))
	entries, _ := envfile.ParseSecret(r.secretValue(command.EnvSecret))
	for _, entry := range entries {
		name, _, _ := strings.Cut(entry, "=")
		names = append(names, name)
	}
	return names
}

// findReference returns a reference to one of the names in a file or directory, or "". It skips scripts, which
// expand their own variables.
func (r *candidate) findReference(ctx context.Context, f sup.File, names []string) (reference string) {
	search := func(text []byte) {
		if reference != "" || bytes.HasPrefix(text, []byte("#!")) {
			return
		}
		for _, m := range fileReference.FindAllSubmatch(text, -1) {
			if reference == "" && slices.Contains(names, string(m[1])) {
				reference = string(m[0])
			}
		}
	}
	switch {
	case len(names) == 0:
	case f.Content != nil:
		search([]byte(*f.Content))
	case f.Secret != "":
		search(r.secretValue(f.Secret))
	default:
		r.readBundle(ctx, f.From, search)
	}
	return reference
}

// readBundle passes the files of a bundle to visit. Other checks report a bundle that is missing, damaged or too large.
func (r *candidate) readBundle(ctx context.Context, d sup.Digest, visit func(text []byte)) {
	var isListed bool // the upload may follow a dry run
	r.View(func(s *fsm.State) { isListed = s.Bundle(d) != nil })
	if !isListed {
		return
	}
	archive, err := r.OpenBundle(ctx, d)
	if err != nil {
		return
	}
	defer archive.Close()
	_ = bundle.ReadFiles(archive, visit)
}
