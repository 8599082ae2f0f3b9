package vars

import (
	"cmp"
	"errors"
	"regexp"
	"strings"

	"github.com/compose-spec/compose-go/v2/template"

	"github.com/supnode/supnode/cli/internal/compose/argsecrets"
	"github.com/supnode/supnode/cli/internal/compose/yamltree"
)

// Uses holds the interpolations of a project, by the text of the scalar.
type Uses map[string]*Use

// Use records the interpolation of a scalar.
type Use struct {
	Result    string
	Variables map[string]string       // with their values
	Unset     map[string]string       // those that have no default either, with the file's explanation
	Required  bool                    // Docker, too, refuses an unset variable
	Marked    map[string]string       // the results of argsecrets.Mark, by the plain results
	inDir     func(pwd string) string // interpolates the scalar again with another PWD
}

// markUnset replaces the unset variables that have no default by marks. Those that survive the
// interpolation, and so were not in an unused default, match unsetMark.
func markUnset(text string, lookup template.Mapping) string {
	return Bare.ReplaceAllStringFunc(text, func(match string) string {
		name := strings.Trim(match, "${}")
		if _, set := lookup(name); set || name == "" {
			return match
		}
		return "\uE000" + name + "\uE001"
	})
}

var unsetMark = regexp.MustCompile("\uE000(\\w+)\uE001")

// Substitute interpolates a scalar for compose-go. Unset variables are refused later, all at once.
func (uses Uses) Substitute(text string, lookup template.Mapping) (string, error) {
	if !strings.Contains(text, "$") {
		return text, nil
	}
	// Included projects can have the same text with other variables, so the findings add up.
	u := cmp.Or(uses[text], &Use{Variables: map[string]string{}, Unset: map[string]string{}, Marked: map[string]string{}})
	result, err := template.Substitute(markUnset(text, lookup), func(name string) (value string, set bool) {
		value, set = lookup(name)
		u.Variables[name] = value
		return value, set
	})
	if missing, ok := errors.AsType[*template.MissingRequiredError](err); ok {
		u.Unset[missing.Variable], u.Required, err = missing.Reason, true, nil
	} else if err != nil { // the library would quote the text, which may be a password
		err = errors.New("a $ begins no valid variable; write $$ for a dollar sign")
	}
	for _, match := range unsetMark.FindAllStringSubmatch(result, -1) {
		u.Unset[match[1]] = ""
	}
	u.Result, uses[text] = unsetMark.ReplaceAllString(result, ""), u
	u.Marked[u.Result] = argsecrets.Mark(text, lookup)
	u.inDir = func(pwd string) string {
		result, _ := template.Substitute(text, func(name string) (string, bool) { // it has just succeeded
			if name == "PWD" {
				return pwd, true
			}
			return lookup(name)
		})
		return result
	}
	return u.Result, err
}

// SetPWD gives PWD a value in the variables that use it. environment has the places that set those variables.
func (uses Uses) SetPWD(variables map[string]string, environment []yamltree.Entry, pwd string) {
	for _, place := range environment {
		for _, e := range place.Scalars() {
			u := uses[e.Value.Value]
			if u == nil || u.Variables["PWD"] == "" {
				continue
			}
			name, prefix := "", "" // an element of a list begins with its name
			if e.Key != nil {
				name = e.Key.Value
			} else {
				name, _, _ = strings.Cut(u.Result, "=")
				prefix = name + "="
			}
			if value, isSet := variables[name]; isSet && prefix+value == u.Result { // or another file has overridden it
				variables[name] = strings.TrimPrefix(u.inDir(pwd), prefix)
			}
		}
	}
}
