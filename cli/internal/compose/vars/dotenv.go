package vars

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/supnode/supnode/internal/manifest/yamlfile"
)

// DotEnv describes the files from which a project takes the variables that it interpolates.
type DotEnv struct {
	Files  []string // .env, or the files in its place
	Advice string   // how to create .env, if the project has only a sample
	// Unset has the faulty values, by variable. They matter only if the project uses them.
	Unset map[string]UnsetError
}

// ReadDotEnv adds the variables of the given files, or of .env in dir, that env does not have.
func ReadDotEnv(dir string, files []string, env types.Mapping) (DotEnv, error) {
	if len(files) == 0 {
		files = strings.FieldsFunc(env["COMPOSE_ENV_FILES"], func(r rune) bool { return r == ',' })
	}
	standard := filepath.Join(dir, ".env")
	if info, err := os.Stat(standard); len(files) == 0 && !errors.Is(err, fs.ErrNotExist) && (err != nil || !info.IsDir()) {
		files = []string{standard}
	}
	d := DotEnv{Files: files, Unset: map[string]UnsetError{}}
	if len(files) == 0 {
		d.Advice = SampleAdvice(standard)
	}
	all := types.Mapping{}
	for _, file := range files {
		if refs := d.UsedBy(file); refs != nil { // Unset could not tell which of its values are faulty too
			return d, refs
		}
		values, err := Read(file, "", env, all)
		unset, isUnset := errors.AsType[UnsetError](err)
		if err != nil && !isUnset {
			return d, err
		}
		maps.Copy(all, values)
		maps.DeleteFunc(d.Unset, func(key string, _ UnsetError) bool { return values[key] != "" })
		for _, ref := range unset {
			if _, isOverridden := env[ref.Key]; !isOverridden {
				d.Unset[ref.Key] = append(d.Unset[ref.Key], ref)
			}
		}
	}
	env.Merge(all)
	return d, nil
}

// anyReference matches the beginning of a reference, with or without a default.
var anyReference = regexp.MustCompile(`\$\{?(\w+)`)

// UsedBy returns the faults of the values to which another file of variables refers.
func (d DotEnv) UsedBy(file string) (refs UnsetError) {
	if info, err := os.Stat(file); len(d.Unset) == 0 || err != nil || !info.Mode().IsRegular() {
		return nil // a pipe can be read only once
	}
	text, _ := yamlfile.Read(file) // Read reports a failure
	for _, m := range anyReference.FindAllSubmatch(text, -1) {
		refs = append(refs, d.Unset[string(m[1])]...)
	}
	return refs
}
