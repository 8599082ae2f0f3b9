package supervisor

import (
	"regexp"

	"github.com/supnode/supnode/internal/api/phrase"
)

// These parts of a URL can hold credentials.
var urlUser, urlQuery = regexp.MustCompile(`://[^/?]*@`), regexp.MustCompile(`(?s)\?.*`)

// redactCommand replaces the parts of a decoded command in which people write passwords.
func redactCommand(command map[string]any) {
	redactFields(command, "args", "env", "replaces")
	files, _ := command["files"].(map[string]any)
	for _, name := range sortedKeys(files) {
		file, _ := files[name].(map[string]any)
		redactFields(file, "content")
	}
	for _, kind := range []string{"ready", "liveness"} {
		probe, _ := command[kind].(map[string]any)
		redactFields(probe, "headers")
		if words, _ := probe["command"].([]any); len(words) > 0 {
			redacted(words[1:])
		}
		if target, ok := probe["http"].(string); ok {
			probe["http"] = urlQuery.ReplaceAllString(urlUser.ReplaceAllString(target, "://"), "")
		}
	}
}

func redactFields(object map[string]any, names ...string) {
	for _, name := range names {
		if object[name] != nil {
			object[name] = redacted(object[name])
		}
	}
}

// redacted replaces a value or, in place, the values of a list or an object.
func redacted(value any) any {
	switch value := value.(type) {
	case []any:
		for i := range value {
			value[i] = phrase.Redacted
		}
		return value
	case map[string]any:
		for _, key := range sortedKeys(value) {
			value[key] = phrase.Redacted
		}
		return value
	}
	return phrase.Redacted
}
