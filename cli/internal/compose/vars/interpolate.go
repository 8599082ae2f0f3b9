package vars

import (
	"cmp"
	"errors"
	"regexp"
	"strings"

	"github.com/compose-spec/compose-go/v2/template"

	"github.com/supnode/supnode/cli/internal/compose/argsecrets"
)

// Uses holds the interpolations of a project, by the text of the scalar.
type Uses map[string]*Use

// Use records the interpolation of a scalar.
type Use struct {
	Result    string
	Variables map[string]string // with their values
	Unset     map[string]string // those that have no default either, with the file's explanation
	Required  bool              // Docker, too, refuses an unset variable
	Marked    map[string]string // the results of argsecrets.Mark, by the plain results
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
	return u.Result, err
}
