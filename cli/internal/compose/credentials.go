package compose

import (
	"slices"

	"github.com/supnode/supnode/cli/internal/compose/argsecrets"
	"github.com/supnode/supnode/internal/secret"
)

// hideCredentials replaces the credentials in a command by references to secrets, and reports whether that has
// covered the scalar at. key is that of the service.
func (s *service) hideCredentials(at entry, key string) bool {
	path, value := s.path(key), s.values[key]
	if check, ok := value.(map[string]any); ok && key == "healthcheck" {
		path, value = append(path, "test"), check["test"]
	} else if key != "command" && key != "entrypoint" {
		return false
	}
	scalars := s.Scalars(path...)
	results, isList := value.([]any)
	if !isList {
		results = []any{value}
	}
	if len(results) != len(scalars) || !slices.ContainsFunc(scalars, func(e entry) bool { return e.Value == at.Value }) {
		return false
	}
	marked := make([]string, len(scalars))
	for i, e := range scalars {
		marked[i], _ = results[i].(string)
		if u := s.Uses[e.Value.Value]; u != nil {
			marked[i] = u.Marked[marked[i]]
		}
	}
	words, err := s.credentials.Words(marked, !isList && key != "healthcheck", s.accepts)
	for name := range s.credentials {
		if _, known := s.firstUses[name]; !known {
			s.firstUses[name] = s.At(path...)
		}
	}
	inDocker, _ := argsecrets.Set{}.Words(marked, !isList && key != "healthcheck", func(string) bool { return true })
	if !slices.Equal(secret.ExpandArgs(words, s.credentials), inDocker) {
		s.advise(at, "%s gets each credential in its %s unchanged, although Docker would split or unquote one; "+
			"write the %[2]s as a list to make the two agree", s.Name, key)
	}
	switch key {
	case "command":
		s.config.Command = words
	case "entrypoint":
		s.config.Entrypoint = words
	default:
		if !isList {
			words = slices.Insert(words, 0, "CMD-SHELL")
		}
		s.config.HealthCheck = new(*s.config.HealthCheck)
		s.config.HealthCheck.Test = []string(words)
	}
	// The node expands only arguments, not the program that replaces the image's entrypoint.
	program := append(slices.Concat(s.config.Entrypoint, s.config.Command), "")[:1]
	return err == nil && (s.config.Entrypoint == nil || slices.Equal(program, secret.ExpandArgs(program, s.credentials)))
}

func (s *service) convertCredentials() {
	var names object
	for _, name := range sortedKeys(s.credentials) {
		names.put(name, s.secret(s.place(), name, name, s.credentials.Stored(name)))
		s.advise(s.firstUses[name],
			"%s is stored as a secret, but it is in a command line of %s, so the host's process list shows it, as under Docker",
			name, s.Name)
	}
	s.child.set("arg_secrets", names)
}
