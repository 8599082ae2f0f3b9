package auth

import (
	"encoding/json/v2"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// RoleLimited is the stored role of a token with a scope. It includes no other role, so an earlier release, or any
// code that ignores the scope, grants such a token nothing.
const RoleLimited sup.Role = "limited"

// MaxGrant bounds an encoded Grant, in bytes. Every server's view holds those of all tokens.
const MaxGrant = 16 << 10

// Scope limits a token to apps, and lists what it may use besides what their specs name.
type Scope struct {
	Apps    []string `json:"apps" output:"none" minItems:"1" doc:"Names of top-level supervisors, or prefixes that end in -*."`
	Secrets []string `json:"secrets,omitempty" output:"none" doc:"Secrets that it may read, or prefixes that end in *. Default: those of its apps at its creation."`
	Hosts   []string `json:"hosts,omitempty" output:"none" doc:"Hosts of routes, in which * stands for the first label. Default: those of its apps at its creation."`
	Ports   []string `json:"ports,omitempty" output:"none" doc:"Ports, or ranges such as 8000-8099. Default: those of its apps at its creation."`
	Names   []string `json:"names,omitempty" output:"none" doc:"Global names, or prefixes that end in *. Default: those of its apps at its creation."`
	Logs    bool     `json:"logs,omitempty" doc:"A viewer may also read logs, failed output and the access log."`
	Data    bool     `json:"data,omitempty" doc:"An operator may also restore and delete volumes."`

	Uses     []SecretUse `json:"uses,omitempty" doc:"Set by the cluster: secrets that it may name in one field, but not read."`
	Commands bool        `json:"commands,omitempty" doc:"Set by the cluster: one of its apps had a command outside a container at its creation."`
}

// SecretUse is a use of a secret that does not reveal its value to the app.
type SecretUse struct {
	Secret   string `json:"secret" output:"none"`
	Field    string `json:"field" output:"none" doc:"The field of a spec, such as pull_secret."`
	Registry string `json:"registry,omitempty" output:"none" doc:"The registry that gets a pull secret."`
}

// Grant is everything that a limited token may do. A stored token holds it as text.
type Grant struct {
	Token string   `json:"-"` // the name of the token
	Role  sup.Role `json:"role"`
	Scope Scope    `json:"scope"`
}

// Encode returns the stored form of g.
func (g *Grant) Encode() string {
	text, _ := json.Marshal(g) // it fails only for invalid UTF-8, and ParseGrant then refuses the result
	return string(text)
}

// ParseGrant decodes and validates the stored form of a grant. It refuses an unknown field, which could be a
// restriction from a later release.
func ParseGrant(text string) (*Grant, error) {
	if len(text) > MaxGrant {
		return nil, fmt.Errorf("the scope has %d bytes, and the limit is %d; use prefixes, or several tokens", len(text), MaxGrant)
	}
	g := new(Grant)
	if err := json.Unmarshal([]byte(text), g, json.RejectUnknownMembers(true)); err != nil {
		return nil, fmt.Errorf("cannot read the scope: %w", err)
	}
	if err := g.Validate(); err != nil {
		return nil, err
	}
	return g, nil
}

var hostPattern = regexp.MustCompile(`^(\*\.)?[a-z0-9-]+(\.[a-z0-9-]+)*$`)

// Validate returns the first mistake in g.
func (g *Grant) Validate() error {
	s := &g.Scope
	switch {
	case g.Role != sup.RoleViewer && g.Role != sup.RoleOperator:
		return fmt.Errorf("a token with the role %.40q cannot be limited to apps; use viewer or operator", g.Role)
	case s.Data && g.Role != sup.RoleOperator:
		return fmt.Errorf("restoring and deleting volumes requires the role %s", sup.RoleOperator)
	case len(s.Apps) == 0:
		return errors.New("a scope needs at least one app")
	}
	isNamePattern := func(text string) bool { return sup.ChildID(strings.TrimSuffix(text, "*")).Valid() }
	for _, list := range []struct {
		patterns []string
		isValid  func(string) bool
		want     string
	}{
		{s.Apps, isAppPattern, "the name of an app, or a prefix such as shop-pr-*"},
		{s.Secrets, isNamePattern, "the name of a secret, or a prefix such as shared-*"},
		{s.Hosts, hostPattern.MatchString, "a host name in lowercase, or a wildcard such as *.preview.example.com"},
		{s.Ports, isPortPattern, "a port, or a range such as 8000-8099"},
		{s.Names, isNamePattern, "a global name, or a prefix such as shop-*"},
	} {
		for _, pattern := range list.patterns {
			if !list.isValid(pattern) {
				return fmt.Errorf("%.140q is not %s", pattern, list.want)
			}
		}
	}
	return nil
}

func isAppPattern(text string) bool { return sup.Name(strings.TrimSuffix(text, "-*")).Valid() }

func isPortPattern(text string) bool {
	first, last := parsePorts(text)
	return first > 0 && first <= last
}

// parsePorts returns zeros unless text is a port or a range.
func parsePorts(text string) (first, last int) {
	from, to, isRange := strings.Cut(text, "-")
	if !isRange {
		to = from
	}
	a, errFirst := strconv.ParseUint(from, 10, 16)
	b, errLast := strconv.ParseUint(to, 10, 16)
	if errFirst != nil || errLast != nil {
		return 0, 0
	}
	return int(a), int(b)
}

// HasApp reports whether a supervisor or child, given by its path, belongs to one of the apps.
func (s *Scope) HasApp(path sup.Name) bool {
	app, _, _ := strings.Cut(string(path), "/")
	return sup.Name(app).Valid() && matchesName(s.Apps, app)
}

// DistinctApps returns Apps without the patterns that another one includes.
func (s *Scope) DistinctApps() []string {
	all := slices.Compact(slices.Sorted(slices.Values(s.Apps)))
	return slices.DeleteFunc(slices.Clone(all), func(pattern string) bool {
		return slices.ContainsFunc(all, func(other string) bool { return other != pattern && matchesName([]string{other}, pattern) })
	})
}

// HasSecret reports whether one of Secrets matches a name. None matches the secrets of the cluster's own services.
func (s *Scope) HasSecret(name string) bool {
	return sup.WrongSecretName(name) == "" && matchesName(s.Secrets, name)
}

// HasName reports whether one of Names matches a global name.
func (s *Scope) HasName(name string) bool { return matchesName(s.Names, name) }

// HasHost reports whether one of Hosts matches the host of a route.
func (s *Scope) HasHost(host string) bool {
	_, domain, _ := strings.Cut(host, ".")
	return slices.Contains(s.Hosts, host) || slices.Contains(s.Hosts, "*."+domain)
}

// HasPort reports whether one of Ports includes a port.
func (s *Scope) HasPort(port int) bool {
	return slices.ContainsFunc(s.Ports, func(pattern string) bool {
		first, last := parsePorts(pattern)
		return first <= port && port <= last
	})
}

func matchesName(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		prefix, isPrefix := strings.CutSuffix(pattern, "*")
		return name == pattern || isPrefix && strings.HasPrefix(name, prefix)
	})
}

// Ceiling returns the highest role that any operation of the token needs. The nodes that serve a part of a request
// check only this, because they do not know its operation.
func (g *Grant) Ceiling() sup.Role {
	switch {
	case g.Scope.Data:
		return sup.RoleAdmin
	case g.Scope.Logs:
		return sup.RoleOperator
	}
	return g.Role
}

// Refuse returns the refusal of a request. The text continues the sentence "token NAME ".
func (g *Grant) Refuse(format string, args ...any) *sup.Problem {
	return &sup.Problem{Code: sup.CodeForbidden, Detail: fmt.Sprintf("token %q ", g.Token) + fmt.Sprintf(format, args...)}
}

// CheckData refuses a token that may not restore or delete volumes.
func (g *Grant) CheckData() *sup.Problem {
	if !g.Scope.Data {
		return g.Refuse("cannot restore or delete volumes; use a token that was created with --data")
	}
	return nil
}

// CheckApp refuses a supervisor or child outside the token's apps, whether or not it exists.
func (g *Grant) CheckApp(path sup.Name) *sup.Problem {
	switch apps := strings.Join(g.Scope.Apps, ", "); {
	case path == "":
		return g.Refuse("is limited to %s, so the request must name an app", apps)
	case !g.Scope.HasApp(path):
		return g.Refuse("is limited to %s; use one of its apps, or another token", apps)
	}
	return nil
}

// Reach is what a scope covers in the current state of the cluster.
type Reach struct {
	Apps    []sup.Name  `json:"apps,omitempty" doc:"The running and stopped apps that match."`
	Locked  []Lock      `json:"locked,omitempty" doc:"Those of them that the token can only read."`
	Secrets []string    `json:"secrets,omitempty" output:"none" doc:"The existing secrets that it can read through a child."`
	Uses    []SecretUse `json:"uses,omitempty" doc:"The secrets that its apps use without reading them."`
	Hosts   []string    `json:"hosts,omitempty" output:"none" doc:"The hosts of its apps' routes."`
	Ports   []string    `json:"ports,omitempty" output:"none" doc:"The ports of its apps."`
	Names   []string    `json:"names,omitempty" output:"none" doc:"The global names of its apps."`
	Volumes []string    `json:"volumes,omitempty" output:"none" doc:"The volumes of its apps, including removed apps."`
}

// Lock says why limited tokens can only read an app.
type Lock struct {
	App    sup.Name `json:"app"`
	Reason string   `json:"reason" output:"none"`
}

// ListedToken describes a token. Scope and Reach are nil unless it is limited.
type ListedToken struct {
	sup.TokenInfo
	Scope *Scope `json:"scope,omitempty" since:"13"`
	Reach *Reach `json:"reach,omitempty" since:"13"`
}
