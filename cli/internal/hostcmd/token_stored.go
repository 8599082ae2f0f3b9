package hostcmd

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/config"
	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/internal/api/auth"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/supervisor"
)

// storedTokens returns the commands that manage the tokens that a cluster stores.
func (c *command) storedTokens() []*cobra.Command {
	var role, expires string
	var scope auth.Scope
	create := &cobra.Command{
		Use: "create NAME --role ROLE", Short: "Create a token that the cluster stores", Args: session.Takes("NAME"),
		Long: "Print a new token. The cluster stores only its hash, so it cannot be shown again.\n\n" +
			"With --app, the token can use only those apps, what their manifests name, and the secrets APP.*.\n" +
			"--secret, --host, --port and --name grant more. Each defaults to what the apps use now.",
		Example: "  supnode token create shop-ci --role operator --app shop --expires 90d\n" +
			"  supnode token create previews --role operator --app 'shop-pr-*' --host '*.preview.example.com' --data",
		RunE: func(cmd *cobra.Command, args []string) error {
			if role == "" {
				return session.Usagef("--role is required: %s", session.OneOf(roles))
			}
			secret := generateToken()
			body := map[string]any{"role": role, "sha256": auth.Hash(secret)}
			if err := addScope(cmd, body, auth.Grant{Role: supervisor.Role(role), Scope: scope}); err != nil {
				return err
			}
			if cmd.Flags().Changed("expires") {
				lifetime, err := parseLifetime(expires)
				if err != nil {
					return err
				}
				body["expires_in"] = lifetime.String()
			}
			return c.changeTokens(cmd.Context(), http.MethodPut, args[0], body, secret,
				map[string]any{"token": secret, "name": args[0], "role": role})
		},
	}
	session.AddChoiceFlag(create, &role, "role", "", roleUsage, roles...)
	create.Flags().StringVar(&expires, "expires", "", "`lifetime`, such as 12h or 90d (default: no expiry)")
	addScopeFlags(create, &scope)
	list := &cobra.Command{
		Use: "list", Short: "List tokens, without their secrets", Args: session.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.Show(cmd.Context(), httpclient.Request{Method: http.MethodGet, Path: []string{"v1", "tokens"}},
				session.Decoded(c.printTokens))
		},
	}
	revoke := &cobra.Command{
		Use: "rm NAME", Short: "Delete a token and end its streams and consoles", Args: session.Takes("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error { return c.revokeToken(cmd.Context(), args[0]) },
	}
	importFile := &cobra.Command{
		Use: "import FILE", Short: "Move the tokens of a tokens file into the cluster", Args: session.Takes("FILE"),
		Long: "Store the hashes of a tokens file in the cluster. This is possible once and cannot be undone: from\n" +
			"then on, admin.tokens_file grants nothing and only servers accept tokens.",
		RunE: func(cmd *cobra.Command, args []string) error {
			list, _, err := config.LoadTokens(args[0])
			if err != nil {
				return err
			}
			var tokens []auth.Token
			for _, t := range list {
				tokens = append(tokens, auth.Token{Name: t.Name, Role: t.Role, SHA256: hex.EncodeToString(t.Digest[:])})
			}
			return c.changeTokens(cmd.Context(), http.MethodPost, "import", map[string]any{"tokens": tokens},
				fmt.Sprintf("tokens imported: %d", len(tokens)), map[string]any{})
		},
	}
	all := []*cobra.Command{create, list, revoke, importFile}
	c.AddClientFlags(all...)
	return all
}

func (c *command) revokeToken(ctx context.Context, name string) error {
	var before tokenList                         // afterwards, the caller may no longer have access
	_ = c.Get(ctx, &before, nil, "v1", "tokens") // only the warning needs it
	admins := slices.DeleteFunc(before.Tokens, func(t auth.ListedToken) bool { return t.Role != supervisor.RoleAdmin || hasExpired(t) })
	err := c.changeTokens(ctx, http.MethodDelete, name, nil, fmt.Sprintf("token %s revoked", name), map[string]any{})
	if err == nil && len(admins) == 1 && admins[0].Name == name {
		fmt.Fprintln(c.Err,
			"supnode: warning: that was the last admin token; to get another, run `supnode token create NAME --role admin` as root on a server")
	}
	return err
}

func hasExpired(t auth.ListedToken) bool {
	return t.ExpiresAt != nil && time.Now().After(*t.ExpiresAt)
}

// parseLifetime parses a positive duration, which may be in days.
func parseLifetime(text string) (time.Duration, error) {
	d, err := time.ParseDuration(text)
	if days, ok := strings.CutSuffix(text, "d"); ok {
		var n uint64
		n, err = strconv.ParseUint(days, 10, 16)
		d = time.Duration(n) * 24 * time.Hour
	}
	if err != nil || d <= 0 {
		return 0, session.Usagef("invalid --expires %q: expected a positive duration, such as 12h or 90d", text)
	}
	return d, nil
}

// changeTokens sends a change and prints line or, under -o json, the response together with fields.
func (c *command) changeTokens(ctx context.Context, method, name string, body any, line string, fields map[string]any) error {
	r := httpclient.Request{Method: method, Path: []string{"v1", "tokens", name}}
	if body != nil {
		r.Body, _ = json.Marshal(body) // plain values always encode
	}
	answer, err := c.Do(ctx, r)
	if err != nil {
		return err
	}
	var result struct {
		Imported bool
		Behind   []string
		Scope    *auth.Scope
		Reach    *auth.Reach
	}
	if err := errors.Join(answer.Into(&result), answer.Into(&fields)); err != nil {
		return err
	}
	if result.Imported {
		fmt.Fprintln(c.Err,
			"The cluster now stores its tokens. admin.tokens_file no longer grants anything, and only servers accept tokens.")
	}
	for _, server := range result.Behind {
		fmt.Fprintf(c.Err,
			"supnode: warning: server %s has not confirmed the change; it uses the previous tokens until it reaches the leader\n", server)
	}
	if result.Scope != nil { // not on stdout, which scripts take for the token
		printScope(c.Err, name, result.Scope, result.Reach)
	}
	return c.PrintResult(fields, line)
}

type tokenList struct{ Tokens []auth.ListedToken }

func (c *command) printTokens(list tokenList) error {
	rows := [][]string{{"NAME", "ROLE", "CREATED", "EXPIRES"}}
	limited := slices.DeleteFunc(slices.Clone(list.Tokens), func(t auth.ListedToken) bool { return t.Scope == nil })
	if len(limited) > 0 {
		rows[0] = append(rows[0], "APPS")
	}
	for _, t := range list.Tokens {
		created, expires := "in tokens_file", "never"
		if t.CreatedAt != nil {
			created = t.CreatedAt.Format(time.RFC3339)
		}
		if t.ExpiresAt != nil {
			expires = t.ExpiresAt.Format(time.RFC3339) + describe.When(hasExpired(t), " (expired)")
		}
		apps := "(all)"
		if t.Scope != nil {
			apps = strings.Join(t.Scope.Apps, ",")
		}
		rows = append(rows, []string{t.Name, string(t.Role), created, expires, apps}[:len(rows[0])])
	}
	if err := session.Table(c.Out, rows); err != nil {
		return err
	}
	for _, t := range limited {
		fmt.Fprintln(c.Out)
		printScope(c.Out, t.Name, t.Scope, t.Reach)
	}
	return nil
}
