// Package vars reads the files from which a Compose project takes variables, and interpolates them.
package vars

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/types"

	"github.com/supnode/supnode/internal/manifest/yamlfile"
	"github.com/supnode/supnode/internal/textutil/textfile"
)

// Bare matches an escaped dollar sign, or a variable without a default.
var Bare = regexp.MustCompile(`\$\$|\$([A-Za-z_]\w*)|\$\{([A-Za-z_]\w*)\}`)

// Read reads a file in the format of .env. Its values may refer to variables in scopes.
func Read(file, format string, scopes ...types.Mapping) (map[string]string, error) {
	text, err := yamlfile.Read(file)
	if err == nil && len(text) > yamlfile.MaxSize {
		err = fmt.Errorf("%s is larger than %d bytes", file, yamlfile.MaxSize)
	}
	if err != nil {
		return nil, err
	}
	if text, err = textfile.Text(text); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	visible := types.Mapping{}
	for _, scope := range scopes {
		visible.Merge(scope) // the first value of a name wins
	}
	lookup := visible.Resolve
	if format == "raw" {
		return rawVariables(string(text), lookup), nil
	} else if format != "" {
		return nil, fmt.Errorf("%s: unknown format %q; use raw, or omit it", file, format)
	}
	values, err := dotenv.ParseWithLookup(bytes.NewReader(text), lookup)
	if err != nil { // its text can quote a value
		return nil, fmt.Errorf("%s: %s is invalid; write NAME=VALUE, and put a value with special characters in single quotes",
			file, cmp.Or(lineInError.FindString(err.Error()), "a quote or a reference to a variable"))
	}
	if refs := findUnset(file, string(text), visible); refs != nil {
		return values, refs
	}
	return values, nil
}

var lineInError = regexp.MustCompile(`^line \d+`)

// rawVariables parses the format of docker run --env-file, which has no quotes or references.
func rawVariables(text string, lookup template.Mapping) map[string]string {
	values := map[string]string{}
	for line := range strings.Lines(text) {
		name, value, set := strings.Cut(strings.TrimLeft(strings.TrimSuffix(line, "\n"), " \t"), "=")
		if !set {
			value, set = lookup(name)
		}
		if set && !strings.HasPrefix(name, "#") {
			values[name] = value
		}
	}
	return values
}
