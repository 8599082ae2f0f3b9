// Package proxylabels reads what a service tells Traefik, caddy-docker-proxy or nginx-proxy.
package proxylabels

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/supnode/supnode/cli/internal/compose/vars"
)

// AcceptWord is the word for x-supnode.accept that lets a route serve a protected service to everyone.
const AcceptWord = "proxy-labels"

// Settings returns the labels of a service and its variables for nginx-proxy, with names in lowercase.
func Settings(project *types.Project, service types.ServiceConfig) map[string]string {
	settings := map[string]string{}
	add := func(values map[string]string, areVariables bool) {
		for name, value := range values {
			if !areVariables || strings.HasPrefix(name, "VIRTUAL_") || name == "NETWORK_ACCESS" {
				settings[strings.ToLower(name)] = value
			}
		}
	}
	read := func(file, format string) map[string]string {
		if !filepath.IsAbs(file) {
			file = filepath.Join(project.WorkingDir, file)
		}
		values, _ := vars.Read(file, format, project.Environment) // the converter reports a missing env_file
		return values
	}
	for _, file := range service.EnvFiles {
		add(read(file.Path, file.Format), true)
	}
	add(service.Environment.ToMapping(), true)
	for _, file := range service.LabelFiles {
		add(read(file, ""), false)
	}
	add(service.Labels, false)
	if service.Deploy != nil {
		add(service.Deploy.Labels, false)
	}
	return settings
}

var (
	routerLabel = regexp.MustCompile(`^traefik\.(?:http|tcp)\.routers\.[^.]+\.(.+)$`)
	// PublicEntry matches the usual names of the entry points of Traefik on ports 80 and 443.
	PublicEntry = regexp.MustCompile(`(?i)^((https?|web(-?secured?)?)[, ]*)*$`)
	// selectiveRule matches a rule of Traefik that turns away some clients, or some of their requests.
	selectiveRule = regexp.MustCompile(`(?i)(ClientIP|Headers?(Regexp)?|Query(Regexp)?|Method)\s*\(|!`)
	pathRule      = regexp.MustCompile(`(?i)Path(Prefix|Regexp)?\s*\(`)
	// traefikV1Guard matches the labels with which Traefik 1 restricts access.
	traefikV1Guard = regexp.MustCompile(`^traefik\.(.+\.)?frontend\.(auth|whitelist)`)
	caddyLabel     = regexp.MustCompile(`^caddy(_\d+)?\.`)
	// caddyGuard matches the directives and matchers that can turn a client away. An import can hold any of them.
	caddyGuard = regexp.MustCompile(`auth|remote_ip|client_ip|[._](import|respond|abort|error)(_\d+)?(\.|$)`)
	caddyPeer  = regexp.MustCompile(`\b(remote_ip|client_ip)\b`)
)

// openMiddleware lists the kinds of Traefik's middleware that admit every client.
var openMiddleware = []string{
	"addprefix", "buffering", "circuitbreaker", "compress", "contenttype", "errors", "grpcweb", "headers", "inflightreq", "ratelimit",
	"redirectregex", "redirectscheme", "replacepath", "replacepathregex", "retry", "stripprefix", "stripprefixregex",
}

// maxChain bounds the depth of chains of middleware, which may form a cycle.
const maxChain = 4

// Refusal explains why a route of x-supnode would expose more of a service than its proxy does, or returns "". It
// quotes no value, which may be a password.
func Refusal(project *types.Project, service types.ServiceConfig, route any) string {
	fields, _ := route.(map[string]any)
	path, _ := fields["path"].(string)
	setting := Protection(project, service, path != "" && path != "/")
	if setting == "" {
		return ""
	}
	return fmt.Sprintf("%.200s may restrict access to %s, but its route would serve it to everyone; give the route to a proxy "+
		"that checks the clients, or add %s to x-supnode.accept if the service may be public", setting, service.Name, AcceptWord)
}

// Protection returns the name of a label or variable with which a proxy may keep clients from a service, or "".
// What the project does not define, such as middleware from the proxy's own files, counts as protection. hasPath says
// that the service's route is limited to a path.
func Protection(project *types.Project, service types.ServiceConfig, hasPath bool) string {
	settings := Settings(project, service)
	definitions := map[string]string{} // any service can define middleware
	for _, other := range project.AllServices() {
		maps.Copy(definitions, Settings(project, other))
	}
	var pathOnly string // the label of a rule for a path, unless another rule serves the whole host
	servesWholeHost := hasPath
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		value, key := settings[name], ""
		if strings.HasPrefix(name, "traefik.") && settings["traefik.enable"] == "false" {
			continue
		}
		if m := routerLabel.FindStringSubmatch(name); m != nil {
			key = m[1]
		}
		switch {
		case key == "middlewares" && !admitsEveryone(value, definitions, maxChain),
			key == "entrypoints" && !PublicEntry.MatchString(value),
			key == "tls.options", // they can require a client certificate
			key == "rule" && selectiveRule.MatchString(value),
			traefikV1Guard.MatchString(name),
			caddyLabel.MatchString(name) && (caddyGuard.MatchString(name) || caddyPeer.MatchString(value)),
			name == "network_access" && value != "external":
			return name
		case key == "rule" && pathRule.MatchString(value), name == "virtual_path" && value != "/":
			pathOnly = name
		case key == "rule":
			servesWholeHost = true
		}
	}
	if servesWholeHost {
		return ""
	}
	return pathOnly
}

// admitsEveryone reports whether each middleware in a list is known to restrict no access.
func admitsEveryone(list string, definitions map[string]string, depth int) bool {
	for _, middleware := range strings.FieldsFunc(strings.ToLower(list), func(r rune) bool { return r == ',' || r == ' ' }) {
		middleware = strings.TrimSuffix(strings.TrimSuffix(middleware, "@docker"), "@swarm")
		isDefined := false
		for name, value := range definitions {
			option, found := strings.CutPrefix(name, "traefik.http.middlewares."+middleware+".")
			kind, _, _ := strings.Cut(option, ".")
			switch {
			case !found:
				continue
			case kind == "chain" && depth > 0 && admitsEveryone(value, definitions, depth-1):
			case !slices.Contains(openMiddleware, kind):
				return false
			}
			isDefined = true
		}
		if !isDefined {
			return false
		}
	}
	return true
}
