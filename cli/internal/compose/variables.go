package compose

import (
	"cmp"
	"errors"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/types"

	"github.com/supnode/supnode/cli/internal/compose/keys"
	"github.com/supnode/supnode/cli/internal/compose/vars"
	"github.com/supnode/supnode/internal/envfile"
)

// use records the interpolation of a scalar.
type use struct {
	result    string
	variables map[string]string // with their values
	unset     map[string]string // those that have no default either, with the file's explanation
}

// markUnset replaces the unset variables that have no default by marks. Those that survive the
// interpolation, and so were not in an unused default, match unsetMark.
func markUnset(text string, lookup template.Mapping) string {
	return vars.Bare.ReplaceAllStringFunc(text, func(match string) string {
		name := strings.Trim(match, "${}")
		if _, set := lookup(name); set || name == "" {
			return match
		}
		return "\uE000" + name + "\uE001"
	})
}

var unsetMark = regexp.MustCompile("\uE000(\\w+)\uE001")

// substitute interpolates a scalar for compose-go. Unset variables are refused later, all at once.
func (s *sources) substitute(text string, lookup template.Mapping) (string, error) {
	if !strings.Contains(text, "$") {
		return text, nil
	}
	// Included projects can have the same text with other variables, so the findings add up.
	u := cmp.Or(s.uses[text], &use{variables: map[string]string{}, unset: map[string]string{}})
	result, err := template.Substitute(markUnset(text, lookup), func(name string) (value string, set bool) {
		value, set = lookup(name)
		u.variables[name] = value
		return value, set
	})
	if missing, ok := errors.AsType[*template.MissingRequiredError](err); ok {
		u.unset[missing.Variable], err = missing.Reason, nil
	} else if err != nil { // the library would quote the text, which may be a password
		err = errors.New("a $ begins no valid variable; write $$ for a dollar sign")
	}
	for _, match := range unsetMark.FindAllStringSubmatch(result, -1) {
		u.unset[match[1]] = ""
	}
	u.result, s.uses[text] = unsetMark.ReplaceAllString(result, ""), u
	return u.result, err
}

// checkUnset refuses unset variables. Compose makes them empty, which would deploy an empty password
// from a machine that lacks the .env file.
func (c *converter) checkUnset(scalars []entry) {
	for _, e := range scalars {
		u := c.uses[e.value.Value]
		if u == nil {
			continue
		}
		if len(u.unset) > 0 && c.envAdvice != "" {
			c.refuseOnce(c.at(), "%s", c.envAdvice)
		}
		for _, name := range sortedKeys(u.unset) {
			if why := u.unset[name]; why != "" {
				c.refuseOnce(e, "the variable %s is required: %s", name, why)
			} else {
				c.refuseOnce(e, "the variable %s is not set; set it in .env, even if empty, or write $$%[1]s if it is meant for the container", name)
			}
		}
	}
}

// checkVariables checks the variables that a service uses.
func (s *service) checkVariables() {
	for _, key := range sortedKeys(s.values) {
		scalars := s.scalars(s.path(key)...)
		rule := keys.Rules["services.*."+key]
		if key != extension && rule.Kind != keys.Converted {
			continue
		}
		s.checkUnset(scalars)
		for _, e := range scalars {
			if u := s.uses[e.value.Value]; u != nil {
				for _, name := range sortedKeys(u.variables) {
					s.expose(e, key, name, u.variables[name])
				}
			}
		}
	}
}

// expose checks a variable, whose value is part of the manifest unless the key is private.
func (s *service) expose(at entry, key, name, value string) {
	switch {
	case s.accepts(name):
	case name == "PWD" && key == "volumes" && s.startsAtPWD(at):
	case name == "PWD":
		s.refuse(at, `$PWD depends on where the command is run; write "." for the project's directory, or add PWD to x-supnode.accept to mean that`)
	case key == "environment" || key == "env_file" || key == "build", key == "healthcheck" && !s.awaitsHealth():
	case envfile.Sensitive(name) || len(envfile.Credentials(name, value)) > 0:
		if key == "healthcheck" && !s.isReplicated() && s.awaitedAs(types.ServiceConditionHealthy) == nil {
			s.secretCheck = true // nothing depends on the check, and earlier releases accept this file
			return
		}
		s.refuse(at, "%s would put the value of %s into the manifest, which every viewer can read; set the variable in "+
			"environment and let a shell expand $$%[2]s, or add it to x-supnode.accept if it is not secret", key, name)
	case value != "" && !slices.Contains(s.exposed, name):
		s.exposed = append(s.exposed, name)
	}
}

// startsAtPWD reports whether the relative paths at a place begin at the shell's $PWD, for which "." then stands.
func (p *Project) startsAtPWD(at entry) bool {
	return p.runInDir && filepath.Dir(at.file) == p.dir && p.bases[at.file] == ""
}
