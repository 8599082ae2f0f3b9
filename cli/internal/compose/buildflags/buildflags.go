// Package buildflags translates the build section of a Compose service for docker build or podman build.
package buildflags

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
)

var remoteContext = regexp.MustCompile(`^[a-z][a-z0-9+-]*://|^git@|^github\.com/`)

// Of returns the sorted flags followed by the context, and the variables that hold the values of secrets. local
// returns the path on this machine of a path in the project.
func Of(c *types.BuildConfig, secrets types.Secrets, local func(string) string) (args, env []string) {
	flag := func(name, value string) {
		if value != "" {
			args = append(args, "--"+name+"="+value)
		}
	}
	resolve := func(context string) string {
		if remoteContext.MatchString(context) {
			return context
		}
		dir, _ := filepath.Abs(local(context)) // the caller has found the working directory
		return dir
	}
	switch context := resolve(c.Context); {
	case c.DockerfileInline != "":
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
			args = append(args, name)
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
		flag("build-context", name+"="+resolve(context))
	}
	for i, ref := range c.Secrets {
		id := "id=" + cmp.Or(ref.Target, ref.Source)
		if secret := secrets[ref.Source]; secret.File != "" {
			flag("secret", id+",src="+resolve(secret.File))
		} else {
			flag("secret", fmt.Sprintf("%s,env=SUPNODE_BUILD_SECRET_%d", id, i))
			env = append(env, fmt.Sprintf("SUPNODE_BUILD_SECRET_%d=%s", i, secret.Content))
		}
	}
	slices.Sort(args)
	return append(args, resolve(c.Context)), env
}
