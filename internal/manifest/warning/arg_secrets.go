package warning

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// argReference matches ${SECRET:NAME}, but not a shell's ${SECRET:-default} or ${SECRET:2}.
var argReference = regexp.MustCompile(`\$\{SECRET:([A-Za-z_][\w.-]*)\}`)

// argSecretWarnings names the children of a prepared manifest that would get a reference instead of a secret.
// A child without arg_secrets gets only advice, because earlier releases accept it.
func argSecretWarnings(spec *sup.Spec) (strict, advice []string) {
	check := func(name sup.Name, c sup.ChildSpec) {
		if c.Behavior != sup.ExecBehavior || len(c.SecretNames()) == 0 {
			return
		}
		a, _ := sup.ParseExecArgs(c.SpawnArgs()) // the manifest is valid
		list := &advice
		if len(a.ArgSecrets) > 0 {
			list = &strict
		}
		if message := argSecretWarning(name, a, c.Secrets); message != "" && len(*list) < maxWarningsOfKind {
			*list = append(*list, message)
		}
	}
	eachSupervisor(spec.Name, spec, func(name sup.Name, s *sup.Spec) {
		for _, c := range s.Children {
			check(name.Sub(c.ID), c)
		}
		if s.ChildTemplate != nil {
			check(name, *s.ChildTemplate)
		}
	})
	return strict, advice
}

// argSecretWarning describes the first mistaken reference in the arguments of a command and its probes, if any.
func argSecretWarning(child sup.Name, a sup.ExecArgs, secrets map[string]string) string {
	words := slices.Clone(a.Args)
	if a.Ready != nil {
		words = append(words, a.Ready.Command...)
	}
	if a.Liveness != nil {
		words = append(words, a.Liveness.Command...)
	}
	text := strings.Join(words, " ")
	unused := maps.Clone(a.ArgSecrets)
	for _, match := range argReference.FindAllStringSubmatch(text, -1) {
		reference, name := match[0], match[1]
		if a.ArgSecrets[name] == "" && (len(a.ArgSecrets) > 0 || secrets[name] != "") {
			return fmt.Sprintf(
				"%s in an argument of %s is passed literally because arg_secrets has no key %s; add the key or correct the name",
				reference, child, name)
		}
		delete(unused, name)
	}
	for _, name := range slices.Sorted(maps.Keys(unused)) {
		isVariable := secrets[name] != "" || a.Env[name] != "" // a shell can expand it
		if !isVariable && strings.Contains(text, "${"+name+"}") {
			return fmt.Sprintf("${%s} in an argument of %s does not refer to arg_secrets; write ${SECRET:%[1]s}", name, child)
		}
	}
	return ""
}
