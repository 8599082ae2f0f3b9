package vars

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/types"

	"github.com/supnode/supnode/internal/secret"
)

// Reference is a use of an unset variable in a file of variables. It would silently cut a password such as pa$word.
type Reference struct {
	File string
	Key  string // the variable whose value has the reference
	Name string // empty if it may be a part of a password
}

func (r Reference) String() string {
	if r.Name == "" {
		return fmt.Sprintf("%s: the value of %s refers to a variable that is not set; set that, or put the value in single quotes",
			r.File, r.Key)
	}
	return fmt.Sprintf("%s: the value of %s refers to the variable %s, which is not set; set it before that line, even if empty, "+
		"or put the value in single quotes", r.File, r.Key, r.Name)
}

// UnsetError lists the references of a file. Read returns it together with the values that Docker would use.
type UnsetError []Reference

func (e UnsetError) Error() string { return e[0].String() }

// markedDefault matches the default that findUnset has given to a reference. Within single quotes, it keeps its frame.
var markedDefault = regexp.MustCompile("(-?)\uE000(\\w+)\uE001(\\}?)")

// findUnset returns the references to unset variables in the text of a valid file.
func findUnset(file, text string, visible types.Mapping) (refs UnsetError) {
	marked, _ := dotenv.UnmarshalWithLookup(Bare.ReplaceAllStringFunc(text, func(match string) string {
		if match == "$$" {
			return match
		}
		return fmt.Sprintf("${%s-\uE000%[1]s\uE001}", strings.Trim(match, "${}"))
	}), visible.Resolve)
	for _, key := range slices.Sorted(maps.Keys(marked)) {
		for _, m := range markedDefault.FindAllStringSubmatch(marked[key], -1) {
			name := m[2]
			if m[1] != "" && m[3] != "" {
				continue
			}
			isVariable := strings.Contains(text, "${"+name+"}") || name == strings.ToUpper(name) && !secret.Sensitive(key)
			if !isVariable {
				name = ""
			}
			refs = append(refs, Reference{file, key, name})
		}
	}
	return refs
}
