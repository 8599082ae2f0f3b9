package fsm

import (
	"fmt"
	"math"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

var scenarioSecrets = []string{"s1", "s2"}

var _ = addFeature(combinedFeature{
	childOptions: []func(*scenario, *sup.ChildSpec){func(g *scenario, c *sup.ChildSpec) {
		c.Secrets = nil
		if name := oneOf(g, scenarioSecrets...); g.s.Secret(name) != nil || g.oneIn(20) {
			if g.s.has(feature.GeneratedSecrets) && g.oneIn(3) {
				c.Args = sup.Args(sup.ExecArgs{Command: "v1", EnvSecret: name})
			} else if g.oneIn(3) {
				c.Args = sup.Args(sup.ExecArgs{Command: "v1", Files: map[string]sup.File{"key": {Secret: name}}})
			} else {
				c.Secrets = map[string]string{"PASSWORD": name}
			}
		}
	}},
	actions: []action{
		{4, func(g *scenario) *Command {
			put := &PutSecret{Name: oneOf(g, scenarioSecrets...), Value: fmt.Append(nil, g.s.index), KeyID: oneOf(g, "", "k1")}
			if g.s.has(feature.GeneratedSecrets) && g.oneIn(3) {
				put.Owner = appName
			}
			return g.request(Command{PutSecret: put})
		}},
		{1, func(g *scenario) *Command {
			return g.request(Command{RevertSecret: &RevertSecret{Name: oneOf(g, scenarioSecrets...)}})
		}},
		{1, func(g *scenario) *Command {
			c := &RekeySecret{Name: oneOf(g, scenarioSecrets...)}
			if seen := oneOf(g, g.replica, g.s).Secret(c.Name); seen != nil {
				c.Next = new(*seen)
				c.Next.Current.Value, c.Next.Current.KeyID = []byte("other ciphertext"), "k2"
			}
			return g.request(Command{RekeySecret: c})
		}},
		{3, func(g *scenario) *Command {
			return g.request(Command{DeleteSecret: &DeleteSecret{Name: oneOf(g, scenarioSecrets...)}})
		}},
		{2, func(g *scenario) *Command {
			return g.request(Command{RollingRestart: &RollingRestart{Supervisor: appName, Secret: oneOf(g, scenarioSecrets...)}})
		}},
	},
	invariant: namedSecretsExist,
})

// namedSecretsExist checks that no child can be started without its secrets, and that generated
// secrets keep their values and are not collected while a child names them.
func namedSecretsExist(g *scenario, e Entry) func(Applied) {
	before := slices.DeleteFunc(slices.Collect(g.s.Secrets()), func(s *Secret) bool { // the name of a deleted secret may be used again (secrets.md, Rotate a secret)
		return slices.ContainsFunc(e.Commands, func(c Command) bool { return c.DeleteSecret != nil && c.DeleteSecret.Name == s.Name })
	})
	return func(Applied) {
		for _, old := range before {
			if now := g.s.Secret(old.Name); old.Owner != "" && now != nil && (now.Puts != 1 || now.Owner == "") {
				g.Fatalf("the generated secret %s has %d puts and the owner %q, want 1 put and an owner",
					old.Name, now.Puts, now.Owner)
			}
		}
		var unused []string
		if g.s.secrets.Len() > 0 && g.s.index%4 == 0 { // Not judged in other entries, because the search is slow.
			unused = g.s.Capture().UnusedSecrets(math.MaxInt64)
		}
		for _, c := range g.slots(anyChild) {
			if slices.ContainsFunc(c.Spec.SecretNames(), func(name string) bool { return g.s.Secret(name) == nil || slices.Contains(unused, name) }) {
				g.Fatalf("%s names a deleted or unused secret: %v", c.Key, c.Spec.SecretNames())
			}
		}
		size := 0
		for secret := range g.s.Secrets() {
			size += secret.size()
		}
		if size != g.s.secretBytes {
			g.Fatalf("the secrets have %d bytes, but %d are counted", size, g.s.secretBytes)
		}
	}
}
