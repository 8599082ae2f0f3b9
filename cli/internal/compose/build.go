package compose

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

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

var remoteContext = regexp.MustCompile(`^[a-z][a-z0-9+-]*://|^git@|^github\.com/`)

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
	b := &Build{Name: "localhost/" + imageWord(s.Result.Name) + "-" + imageWord(s.Name), Platform: s.config.Platform, Inline: c.DockerfileInline}
	for slices.ContainsFunc(s.Builds, func(other *Build) bool { return other.Name == b.Name }) {
		b.Name += "0"
	}
	flag := func(name, value string) {
		if value != "" {
			b.Args = append(b.Args, "--"+name+"="+value)
		}
	}
	resolve := func(context string) string {
		if remoteContext.MatchString(context) {
			return context
		}
		dir, _ := filepath.Abs(s.local(context)) // Load has found the working directory
		return dir
	}
	switch context := resolve(c.Context); {
	case b.Inline != "":
		flag("file", "-")
	case filepath.IsAbs(context) && !filepath.IsAbs(c.Dockerfile):
		flag("file", filepath.Join(context, c.Dockerfile))
	default:
		flag("file", c.Dockerfile)
	}
	flag("target", c.Target)
	flag("network", c.Network)
	for name, set := range map[string]bool{"--no-cache": c.NoCache, "--pull": c.Pull} {
		if set {
			b.Args = append(b.Args, name)
		}
	}
	if c.ShmSize > 0 {
		flag("shm-size", fmt.Sprint(int64(c.ShmSize)))
	}
	for name, value := range c.Args {
		if value != nil {
			flag("build-arg", name+"="+*value)
		}
	}
	for name, value := range c.Labels {
		flag("label", name+"="+value)
	}
	for _, host := range c.ExtraHosts.AsList(":") {
		flag("add-host", host)
	}
	for _, key := range c.SSH {
		flag("ssh", strings.TrimSuffix(key.ID+"="+key.Path, "="))
	}
	for name, context := range c.AdditionalContexts {
		if strings.HasPrefix(context, types.ServicePrefix) {
			s.refuse(s.place("build", "additional_contexts"), "a build cannot use another service's image; use a stage of the same Dockerfile")
		}
		flag("build-context", name+"="+resolve(context))
	}
	for i, ref := range c.Secrets {
		s.declared("secrets", ref.Source)
		id := "id=" + cmp.Or(ref.Target, ref.Source)
		if secret := s.Project.config.Secrets[ref.Source]; secret.File != "" {
			flag("secret", id+",src="+resolve(secret.File))
		} else {
			flag("secret", fmt.Sprintf("%s,env=SUPNODE_BUILD_SECRET_%d", id, i))
			b.Env = append(b.Env, fmt.Sprintf("SUPNODE_BUILD_SECRET_%d=%s", i, secret.Content))
		}
	}
	slices.Sort(b.Args)
	b.Args = append(b.Args, resolve(c.Context))
	return b
}

var notInImage = regexp.MustCompile(`[^a-z0-9]+`)

func imageWord(name string) string {
	return cmp.Or(strings.Trim(notInImage.ReplaceAllString(strings.ToLower(name), "-"), "-"), "0")
}
