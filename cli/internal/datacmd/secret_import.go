package datacmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/manifest/envfile"
	"github.com/supnode/supnode/internal/textutil"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) secretsImport() *cobra.Command {
	var prefix string
	cmd := &cobra.Command{
		Use: "import FILE", Short: "Store each variable of a .env file as a secret", Args: session.Takes("FILE"),
		Long: "Store each variable of a .env file as a secret of the same name, and print the secrets field for a\n" +
			"manifest. FILE may be - for standard input. Nothing is stored if a line is invalid or ambiguous.",
		Example: "  supnode secrets import .env.production --prefix shop-",
		RunE: func(cmd *cobra.Command, args []string) error {
			values, err := c.readEnvFile(args[0], prefix, envfile.Parse)
			if err != nil {
				return session.Usagef("%s: %w; no secret was changed", args[0], err)
			}
			return c.importSecrets(cmd.Context(), values, prefix)
		},
	}
	cmd.Flags().StringVar(&prefix, "prefix", "", "text to put before the name of each secret")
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

func (c *command) importSecrets(ctx context.Context, values map[string]string, prefix string) error {
	var answers []json.RawMessage
	field := "secrets:\n"
	for _, variable := range slices.Sorted(maps.Keys(values)) {
		value := values[variable]
		if strings.HasSuffix(value, "\n") { // a variable loses one final newline
			value += "\n"
		}
		r, err := session.Send(ctx, c.Session, func(cl *api.Client, ctx context.Context) (supervisor.SecretInfo, error) {
			return cl.PutSecret(ctx, prefix+variable, []byte(value))
		})
		if err != nil {
			return fmt.Errorf("stored %d of %d secrets; %s: %w", len(answers), len(values), variable, err)
		}
		if len(answers) == 0 {
			c.WarnIfUnencrypted(r.Value)
		}
		if r.Value.Previous != 0 { // perhaps another application's, with the same variable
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
