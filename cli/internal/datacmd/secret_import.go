package datacmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/manifest/envfile"
	"github.com/supnode/supnode/internal/textutil"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) secretsImport() *cobra.Command {
	var prefix string
	var replace bool
	cmd := &cobra.Command{
		Use: "import FILE", Short: "Store each variable of a .env file as a secret", Args: session.Takes("FILE"),
		Long: "Store each variable of a .env file as a secret of the same name, and print the secrets field for a\n" +
			"manifest. FILE may be - for standard input. Nothing is stored if a line is invalid or ambiguous,\n" +
			"or if a secret exists with another value.",
		Example: "  supnode secrets import .env.production --prefix shop-",
		RunE: func(cmd *cobra.Command, args []string) error {
			values, err := c.readEnvFile(args[0], prefix, envfile.Parse)
			if err != nil {
				return session.Usagef("%s: %w; no secret was changed", args[0], err)
			}
			if !replace {
				if err := c.checkNoneReplaced(cmd.Context(), values, prefix); err != nil {
					return err
				}
			}
			return c.importSecrets(cmd.Context(), values, prefix, replace)
		},
	}
	cmd.Flags().StringVar(&prefix, "prefix", "", "text to put before the name of each secret")
	cmd.Flags().BoolVar(&replace, "replace", false, "replace the secrets that exist with other values")
	return cmd
}

// envParser is envfile.Parse or envfile.ParseUTF8.
type envParser func(text []byte, warn func(line int, problem string)) ([]string, error)

// readEnvFile returns the variables that have a value. It refuses the lines about which env_file only
// warns, because nobody can read a secret back to check it.
func (c *command) readEnvFile(name, prefix string, parse envParser) (map[string]string, error) {
	text, err := c.ReadFile(name, envfile.MaxSize)
	if err != nil {
		return nil, cmp.Or(errors.Unwrap(err), err) // the caller names the file
	} else if len(text) > envfile.MaxSize {
		return nil, fmt.Errorf("it exceeds %s", supervisor.Size(envfile.MaxSize))
	}
	var ambiguous []error
	entries, err := parse(text, func(line int, problem string) {
		ambiguous = append(ambiguous, fmt.Errorf("line %d: %s", line, problem))
	})
	if err := errors.Join(append(ambiguous, err)...); err != nil {
		return nil, err
	}
	values := map[string]string{}
	for _, entry := range entries {
		variable, value, _ := strings.Cut(entry, "=")
		switch earlier, twice := values[variable]; {
		case twice && earlier != value:
			return nil, fmt.Errorf("%s has two different values; remove one", variable)
		case len(value) > supervisor.MaxSecret:
			return nil, fmt.Errorf("%s exceeds %s", variable, supervisor.Size(supervisor.MaxSecret))
		case supervisor.WrongSecretName(prefix+variable) != "":
			return nil, fmt.Errorf("%.200q is not a valid name for a secret", prefix+variable)
		}
		values[variable] = value
	}
	for _, variable := range slices.Sorted(maps.Keys(values)) {
		if strings.TrimSpace(values[variable]) == "" {
			fmt.Fprintf(c.Err, "warning: %s is empty and is skipped\n", variable)
			delete(values, variable)
		}
	}
	if len(values) == 0 {
		return nil, errors.New("it has no values")
	}
	return values, nil
}

// storedValue returns the secret for a variable, which loses one final newline when it is delivered.
func storedValue(value string) []byte {
	if strings.HasSuffix(value, "\n") {
		value += "\n"
	}
	return []byte(value)
}

// checkNoneReplaced fails if an import would change a secret, which may be that of another app with the same variable.
func (c *command) checkNoneReplaced(ctx context.Context, values map[string]string, prefix string) error {
	existing, err := session.Fetch(ctx, c.Session, (*api.Client).Secrets)
	if err != nil {
		return err
	}
	cl, err := c.HTTP()
	if err != nil {
		return err
	}
	const remedy = "pass --prefix to store the variables under other names, or --replace to overwrite them; no secret was changed"
	var different []string
	for _, secret := range existing {
		variable, found := strings.CutPrefix(secret.Name, prefix)
		if !found || values[variable] == "" {
			continue
		}
		_, err := cl.Do(ctx, httpclient.Request{
			Method: http.MethodPut, Path: []string{"v1", "secrets", secret.Name},
			Query: url.Values{"check": {"true"}}, Body: storedValue(values[variable]),
		})
		if session.FailedWith(err, supervisor.CodeConflict) {
			different = append(different, secret.Name)
		} else if err != nil {
			return fmt.Errorf("secret %s exists, and cannot be compared: %w; %s", secret.Name, err, remedy)
		}
	}
	if len(different) > 0 {
		return fmt.Errorf("these secrets exist with other values: %s; %s", strings.Join(different, ", "), remedy)
	}
	return nil
}

func (c *command) importSecrets(ctx context.Context, values map[string]string, prefix string, replace bool) error {
	var answers []json.RawMessage
	field := "secrets:\n"
	for _, variable := range slices.Sorted(maps.Keys(values)) {
		r, err := session.Send(ctx, c.Session, func(cl *api.Client, ctx context.Context) (supervisor.SecretInfo, error) {
			return cl.PutSecret(ctx, prefix+variable, storedValue(values[variable]))
		})
		if err != nil {
			return fmt.Errorf("stored %d of %d secrets; %s: %w", len(answers), len(values), variable, err)
		}
		if len(answers) == 0 {
			c.WarnIfUnencrypted(r.Value)
		}
		if replace && r.Value.Previous != 0 {
			fmt.Fprintf(c.Err, "replaced the existing secret %[1]s; to undo that, run: supnode secrets revert %[1]s\n", r.Value.Name)
		}
		answers, field = append(answers, r.Pages[0].Body), field+fmt.Sprintf("  %s: %q\n", variable, prefix+variable)
	}
	if c.JSON() {
		return c.PrintJSONList("secrets", answers)
	}
	fmt.Fprintf(c.Err, "%s stored; children get new values at their next start\n", textutil.Count(len(answers), "secret", "secrets"))
	_, err := fmt.Fprint(c.Out, field)
	return err
}
