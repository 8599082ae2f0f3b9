//go:build linux

package guardian

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/internal/manifest/envfile"
	"github.com/supnode/supnode/internal/secret"
)

// withSecrets returns p with a variable for each of the child's secrets. If expand is set, references such
// as ${NAME} in the other variables are replaced by those secrets too.
func (p Program) withSecrets(secrets []lease.Secret, expand bool, deny Deny) (Program, error) {
	if len(secrets) == 0 {
		return p, nil
	}
	env := map[string]string{}
	for _, s := range secrets {
		for _, name := range s.Variables {
			if err := deny.checkEntries("secrets", name); err != nil {
				return p, err
			}
			env[name] = strings.TrimSuffix(string(s.Value), "\n")
			if strings.Contains(env[name], "\x00") {
				return p,
					fmt.Errorf("secret %q contains a NUL byte, which the variable %s cannot hold; deliver it with files",
						s.Name, name)
			}
		}
	}
	expanded := map[string]string{}
	for name, text := range p.Env {
		value, err := secret.Expand(text, env)
		if !expand {
			value = text
		} else if err != nil {
			return p, fmt.Errorf("env.%s: %w", name, err)
		}
		expanded[name] = value
	}
	maps.Copy(expanded, env)
	p.Env = expanded
	return p, nil
}

// secretEnv returns the entries of env_secret. A preflight check has no secrets, and gets none.
func (p Program) secretEnv(secrets []lease.Secret, deny Deny) ([]string, error) {
	i := slices.IndexFunc(secrets, func(s lease.Secret) bool { return s.Name == p.EnvSecret })
	if i < 0 {
		return nil, nil
	}
	env, err := envfile.ParseSecret(secrets[i].Value)
	if err != nil {
		return nil, fmt.Errorf("env_secret %s, %w", p.EnvSecret, err)
	}
	return env, deny.checkEntries("env_secret", env...)
}

// argSecrets returns the values of arg_secrets by their names.
func (p Program) argSecrets(secrets []lease.Secret) map[string]string {
	values := map[string]string{}
	for name, stored := range p.ArgSecrets {
		if i := slices.IndexFunc(secrets, func(s lease.Secret) bool { return s.Name == stored }); i >= 0 {
			values[name] = strings.TrimSuffix(string(secrets[i].Value), "\n")
		}
	}
	return values
}

// withArgSecrets returns p with arg_secrets in its arguments and in those of its probes. It must be the last
// expansion, because a value can contain text such as ${FILES_DIR}.
func (p Program) withArgSecrets(secrets []lease.Secret) (Program, error) {
	if len(p.ArgSecrets) == 0 {
		return p, nil
	}
	values := p.argSecrets(secrets)
	for name, stored := range p.ArgSecrets {
		if value, ok := values[name]; !ok || strings.Contains(value, "\x00") {
			return p, fmt.Errorf("secret %q is missing or contains a NUL byte, which an argument cannot hold; put another value", stored)
		}
	}
	commands := []*[]string{&p.Args}
	if p.Ready != nil {
		p.Ready = new(*p.Ready)
		commands = append(commands, &p.Ready.Command)
	}
	if p.Liveness != nil {
		p.Liveness = new(*p.Liveness)
		commands = append(commands, &p.Liveness.Command)
	}
	for _, args := range commands {
		if err := secret.CheckArgs(*args, values); err != nil {
			return p, fmt.Errorf("arg_secrets: %w", err)
		}
		*args = secret.ExpandArgs(*args, values)
	}
	return p, nil
}
