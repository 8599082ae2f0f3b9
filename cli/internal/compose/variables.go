package compose

import (
	"path/filepath"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/supnode/supnode/cli/internal/compose/argsecrets"
	"github.com/supnode/supnode/cli/internal/compose/cause"
	"github.com/supnode/supnode/cli/internal/compose/keys"
	"github.com/supnode/supnode/cli/internal/compose/localdir"
	"github.com/supnode/supnode/cli/internal/compose/vars"
	"github.com/supnode/supnode/internal/secret"
)

// checkUnset refuses unset variables. Compose makes them empty, which would deploy an empty password
// from a machine that lacks the .env file.
func (c *converter) checkUnset(scalars []entry) {
	for _, e := range scalars {
		u := c.Uses[e.Value.Value]
		if u == nil {
			continue
		}
		for _, name := range sortedKeys(u.Variables) {
			c.checkReferences(e, c.dotEnv.Unset[name])
		}
		for _, name := range sortedKeys(u.Unset) {
			switch {
			case !u.Required && c.projectAccepts(cause.UnsetWord(name)):
				c.advise(e, "the variable %s is not set, and is therefore empty", name)
				continue
			case c.dotEnv.Advice != "":
				c.refuseOnce(c.At(), "%s", c.dotEnv.Advice)
			case !u.Required && (len(c.dotEnv.Files) > 0 || !secret.Sensitive(name)): // otherwise .env is probably missing
				c.Causes = append(c.Causes, cause.Cause{Kind: cause.Unset, Subject: name})
			}
			if why := u.Unset[name]; why != "" {
				c.refuseOnce(e, "the variable %s is required: %s", name, why)
			} else {
				c.refuseOnce(e,
					"the variable %s is not set; set it in .env, even if empty, or write $$%[1]s if it is meant for the container", name)
			}
		}
	}
}

// checkReferences refuses the unset variables in a file of variables.
func (c *converter) checkReferences(at entry, refs vars.UnsetError) {
	for _, ref := range refs {
		if ref.Name != "" && c.projectAccepts(cause.UnsetWord(ref.Name)) {
			c.advise(at, "the variable %s is not set, and is therefore empty", ref.Name)
			continue
		}
		if ref.Name != "" {
			c.Causes = append(c.Causes, cause.Cause{Kind: cause.Unset, Subject: ref.Name})
		}
		c.refuseOnce(at, "%s", ref)
	}
}

// checkInherited checks the variables that a key takes from .env by their names, without an interpolation.
func (c *converter) checkInherited(at entry, values types.MappingWithEquals) {
	for _, name := range sortedKeys(values) {
		if value := values[name]; value != nil && *value == c.config.Environment[name] {
			c.checkReferences(at, c.dotEnv.Unset[name])
		}
	}
}

// checkVariables checks the variables that a service uses.
func (s *service) checkVariables() {
	s.checkInherited(s.place("environment"), s.config.Environment)
	if build := s.config.Build; build != nil {
		s.checkInherited(s.place("build"), build.Args)
		for _, ref := range build.Secrets {
			s.checkReferences(s.place("build"), s.dotEnv.Unset[s.Project.config.Secrets[ref.Source].Environment])
		}
	}
	for _, key := range sortedKeys(s.values) {
		scalars := s.Scalars(s.path(key)...)
		rule := keys.Rules["services.*."+key]
		if key != extension && rule.Kind != keys.Converted {
			continue
		}
		s.checkUnset(scalars)
		for _, e := range scalars {
			if u := s.Uses[e.Value.Value]; u != nil {
				for _, name := range sortedKeys(u.Variables) {
					s.expose(e, key, name, u.Variables[name])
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
	case name == "PWD" && key == "environment" && s.pwd != "":
		s.advise(at, "$PWD is a directory of this machine, so an apply from another one restarts %s", s.Name)
	case name == "PWD":
		s.blame(cause.Unsupported, name)
		s.refuse(at,
			`$PWD depends on where the command is run; write "." for the project's directory, or add PWD to x-supnode.accept to mean that`)
	case key == "environment" || key == "env_file" || key == "build", key == "healthcheck" && !s.awaitsHealth():
	case argsecrets.IsCredential(name, value):
		if key == "healthcheck" && len(s.credentials) == 0 && !s.isReplicated() && s.awaitedAs(types.ServiceConditionHealthy) == nil {
			s.secretCheck = true // nothing depends on the check, and earlier releases accept this file
			return
		}
		if !s.inactive && s.hideCredentials(at, key) { // earlier releases accept the file without an inactive service
			return
		}
		s.blame(cause.Exposed, name)
		s.refuse(at, "%s would put the value of %s into the manifest, which is not encrypted; "+
			"pass it in environment, or add it to x-supnode.accept if it is not secret", key, name)
	case value != "" && !slices.Contains(s.exposed, name):
		s.exposed = append(s.exposed, name)
	}
}

// startsAtPWD reports whether the relative paths at a place begin at the shell's $PWD, for which "." then stands.
func (p *Project) startsAtPWD(at entry) bool {
	return p.pwd == localdir.Absolute(p.dir) && filepath.Dir(at.File) == p.dir && p.Bases[at.File] == ""
}
