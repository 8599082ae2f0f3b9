package compose

import (
	"cmp"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/supnode/supnode/cli/internal/compose/buildflags"
	sup "github.com/supnode/supnode/supervisor"
)

// Build is an image that the client builds. Services with equal build sections share one.
type Build struct {
	Name     string // its tag on the client
	Services []sup.ChildID
	Always   bool     // even if the cluster has an earlier one
	Platform string   // "" for the nodes'
	Args     []string // the flags of docker build or podman build, and the context
	Env      []string // variables that hold the values of secrets
	Inline   string   // the Dockerfile, if it is to be read from stdin
}

// Check returns an error if the context or the Dockerfile is missing.
func (b *Build) Check() error {
	for _, arg := range b.Args {
		if local := strings.TrimPrefix(arg, "--file="); filepath.IsAbs(local) {
			if _, err := os.Stat(local); err != nil {
				return err
			}
		}
	}
	return nil
}

// build returns the build that produces the service's image, which may be another service's, or nil.
func (s *service) build() *Build {
	i := slices.IndexFunc(s.services, func(other *service) bool {
		return other.config.Build != nil && (other == s || s.config.Build == nil && other.config.Image == s.config.Image)
	})
	if i < 0 {
		return nil
	}
	b := s.services[i].describeBuild()
	if j := slices.IndexFunc(s.Builds, func(other *Build) bool {
		return reflect.DeepEqual([]any{other.Args, other.Env, other.Inline, other.Platform}, []any{b.Args, b.Env, b.Inline, b.Platform})
	}); j >= 0 {
		b = s.Builds[j]
	} else {
		s.Builds = append(s.Builds, b)
	}
	b.Services, b.Always = append(b.Services, sup.ChildID(s.Name)), b.Always || s.config.PullPolicy == types.PullPolicyBuild && !s.inactive
	return b
}

func (s *service) describeBuild() *Build {
	c := s.config.Build
	b := &Build{
		Name:     "localhost/" + imageWord(s.Result.Name) + "-" + imageWord(s.Name),
		Platform: s.config.Platform, Inline: c.DockerfileInline,
	}
	for slices.ContainsFunc(s.Builds, func(other *Build) bool { return other.Name == b.Name }) {
		b.Name += "0"
	}
	for _, context := range c.AdditionalContexts {
		if strings.HasPrefix(context, types.ServicePrefix) {
			s.refuse(s.place("build", "additional_contexts"),
				"a build cannot use another service's image; use a stage of the same Dockerfile")
		}
	}
	for _, ref := range c.Secrets {
		s.declared("secrets", ref.Source)
	}
	b.Args, b.Env = buildflags.Of(c, s.Project.config.Secrets, s.local)
	return b
}

var notInImage = regexp.MustCompile(`[^a-z0-9]+`)

func imageWord(name string) string {
	return cmp.Or(strings.Trim(notInImage.ReplaceAllString(strings.ToLower(name), "-"), "-"), "0")
}
