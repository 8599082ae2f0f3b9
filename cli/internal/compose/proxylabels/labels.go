// Package proxylabels turns what a service tells Traefik, caddy-docker-proxy or nginx-proxy into a route.
//
// Read translates the labels of each proxy into routers, and merges those into a Site. Site.Route combines that with
// the route that the user has written. A label is honored, or known to be needless, or a Problem. One that the
// package does not know counts as protection, so that no new feature of a proxy can leave a site open.
package proxylabels

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/supnode/supnode/cli/internal/compose/vars"
)

// label is a label, or a variable for nginx-proxy.
type label struct {
	name  string // as it is written
	key   string // in lowercase
	value string
}

// IsRouting reports whether a label or variable is meant for one of the proxies. text begins with its name.
func IsRouting(text string) bool {
	name, _, _ := strings.Cut(text, "=")
	key := strings.ToLower(name)
	return strings.HasPrefix(key, "traefik.") || caddyLabel.MatchString(key) || isNginxVariable(name)
}

// IsOpenIfEmpty reports whether a label may restrict access, but admits everyone if its variables are empty. text begins
// with its name.
func IsOpenIfEmpty(text string) bool {
	key, _, _ := strings.Cut(strings.ToLower(text), "=")
	return IsRouting(text) && (strings.HasSuffix(key, ".middlewares") || strings.HasSuffix(key, ".entrypoints"))
}

// labelsOf returns the routing labels and variables of a service, sorted by key.
func labelsOf(project *types.Project, service types.ServiceConfig) []label {
	byKey := map[string]label{}
	add := func(values map[string]string, areVariables bool) {
		for name, value := range values {
			if IsRouting(name) && isNginxVariable(name) == areVariables {
				byKey[strings.ToLower(name)] = label{name, strings.ToLower(name), strings.TrimSpace(value)}
			}
		}
	}
	read := func(file, format string) map[string]string {
		if !filepath.IsAbs(file) {
			file = filepath.Join(project.WorkingDir, file)
		}
		values, _ := vars.Read(file, format, project.Environment) // the converter reports a faulty env_file
		return values
	}
	for _, file := range service.EnvFiles {
		add(read(file.Path, file.Format), true)
	}
	add(service.Environment.ToMapping(), true)
	for _, file := range service.LabelFiles {
		values := read(file, "")
		if values == nil { // it may hold a password
			byKey[labelFile] = label{name: labelFile, key: labelFile}
		}
		add(values, false)
	}
	add(service.Labels, false)
	if service.Deploy != nil {
		add(service.Deploy.Labels, false)
	}
	return slices.SortedFunc(maps.Values(byKey), func(a, b label) int { return strings.Compare(a.key, b.key) })
}

// labelFile stands for the labels of a file that cannot be read.
const labelFile = "label_file"

// words splits a list at commas and spaces.
func words(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' || r == '\n' })
}

// isTrue follows strconv.ParseBool, as Traefik does.
func isTrue(value string) bool {
	return value == "1" || strings.EqualFold(value, "t") || strings.EqualFold(value, "true")
}
