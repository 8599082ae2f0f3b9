package hostcmd

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/admin"
	"github.com/supnode/supnode/cli/internal/config"
	"github.com/supnode/supnode/cli/internal/daemon"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/internal/host/durable"
)

// tokenPrefix makes leaked tokens recognizable.
const tokenPrefix = "supnode_"

func generateToken() string { return tokenPrefix + rand.Text() }

var roles = []string{string(admin.Viewer), string(admin.Operator), string(admin.Admin)}

const roleUsage = "viewer (read-only), operator (manage workloads) or admin (full access)"

// tokens returns the commands that manage stored tokens and admin.tokens_file.
func (c *command) tokens() *cobra.Command {
	var role, name, file string
	cmd := &cobra.Command{
		Use: "new --role ROLE", Short: "Create a token for a tokens file, until the cluster stores its tokens", Args: session.Takes(),
		Long: "Print a new token and the entry to add to every node's tokens file. The entry contains only\n" +
			"a hash, so the token cannot be shown again. With --file, append the entry to that file and\n" +
			"print only the token.",
		Example: "  supnode token new --role operator --name ci --file tokens.yaml",
		RunE: func(*cobra.Command, []string) error {
			if role == "" {
				return session.Usagef("--role is required: %s", session.OneOf(roles))
			}
			return c.newToken(admin.Role(role), name, file)
		},
	}
	session.AddChoiceFlag(cmd, &role, "role", "", roleUsage, roles...)
	cmd.Flags().StringVar(&name, "name", "", "name shown in logs and events (default: the role)")
	cmd.Flags().StringVar(&file, "file", "", "tokens file to append to; created if missing")
	c.AddOutputFlag(cmd)
	return session.Group("token", "Manage API tokens", append(c.storedTokens(), cmd)...)
}

// newToken prints a token and its entry, or adds the entry to a file.
func (c *command) newToken(role admin.Role, name, file string) error {
	text := generateToken()
	name = cmp.Or(name, string(role))
	entry := struct {
		Token  string `json:"token,omitempty"`
		Name   string `json:"name"`
		Role   string `json:"role"`
		SHA256 string `json:"sha256"`
	}{"", name, string(role), fmt.Sprintf("%x", admin.NewToken(name, role, text).Digest)}
	line, err := json.Marshal(entry) // JSON is YAML
	if err != nil {
		return err
	}
	if file != "" {
		if err := addLine(file, "- "+string(line)+"\n"); err != nil {
			return err
		}
	}
	switch entry.Token = text; {
	case c.JSON():
		return session.WriteJSON(c.Out, entry)
	case file != "":
		_, err = fmt.Fprintln(c.Out, text)
	default:
		_, err = fmt.Fprintf(c.Out, "token:            %s\nfor tokens_file:  - %s\n", text, line)
	}
	return err
}

// addLine appends an entry to a tokens file if the result is valid. Writing in place preserves the
// file's owner, mode and links.
func addLine(file, line string) (err error) {
	before, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read the tokens file: %w", err)
	}
	if len(before) > 0 && before[len(before)-1] != '\n' {
		line = "\n" + line
	}
	if err := validateTokens(string(before) + line); err != nil {
		return fmt.Errorf("appending would make %s invalid; omit --file and add the entry manually: %w", file, err)
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return fmt.Errorf("write the tokens file: %w", err)
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if _, err := f.WriteString(line); err != nil {
		// a full disk may cause a partial write
		return errors.Join(fmt.Errorf("write the tokens file: %w", err), f.Truncate(int64(len(before))))
	}
	if len(before) == 0 {
		err = daemon.ShareWithService(file)
	}
	return errors.Join(err, durable.Sync(file))
}

// validateTokens reports the errors in the text of a tokens file.
func validateTokens(text string) error {
	f, err := os.CreateTemp("", "supnode-tokens-*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	if _, err := f.WriteString(text); errors.Join(err, f.Close()) != nil {
		return fmt.Errorf("check the tokens: %w", err)
	}
	_, _, err = config.LoadTokens(f.Name())
	return err
}
