package datacmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/rollout"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/secret"
	"github.com/supnode/supnode/internal/textutil"
	"github.com/supnode/supnode/supervisor"
)

// endedByDeletion says what stops when one of supnode's own secrets is deleted.
var endedByDeletion = map[string]string{
	secret.BackupRepository: "all backups, and the cluster forgets the password of the repository",
	secret.NotifyTargets:    "all notifications",
}

// secrets returns the commands that manage secrets.
func (c *command) secrets() *cobra.Command {
	var o rotation
	var raw, yes bool
	put := &cobra.Command{
		Use: "put NAME", Short: "Create a secret or replace its value",
		Long: "Store standard input as the value of a secret, or prompt for it on a terminal. Children get the\n" +
			"value at their next start; --restart restarts them a few at a time.",
		Example: "  supnode secrets put shop-db\n  supnode secrets put shop-tls-key --restart < key.pem",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 1 { // do not repeat what is probably the value
				return session.Usagef(
					"expected only a name; the value is read from standard input, which keeps it out of the shell's history")
			}
			return session.Takes("NAME")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if why := supervisor.WrongSecretName(args[0]); why != "" {
				return session.Usagef("%s", why)
			}
			value, err := c.readSecret(cmd.Context(), args[0], raw)
			if err != nil {
				return err
			}
			return c.changeSecret(cmd.Context(), o, "stored", func(cl *api.Client, ctx context.Context) (supervisor.SecretInfo, error) {
				return cl.PutSecret(ctx, args[0], value)
			})
		},
	}
	put.Flags().BoolVar(&raw, "raw", false, "store the exact bytes, even a carriage return or byte order mark")
	revert := &cobra.Command{
		Use: "revert NAME", Short: "Undo the last put of a secret", Args: session.Takes("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.undo = true
			return c.changeSecret(cmd.Context(), o, "reverted", session.With((*api.Client).RevertSecret, args[0]))
		},
	}
	for _, cmd := range []*cobra.Command{put, revert} {
		cmd.Flags().BoolVar(&o.restart, "restart", false, "restart the children that use the secret")
		rollout.AddWatchFlag(cmd, &o.watch)
	}
	list := &cobra.Command{
		Use: "list", Short: "List secrets and their users, without values", Args: session.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return session.DisplayList(cmd.Context(), c.Session, (*api.Client).Secrets, "secrets", c.printSecrets)
		},
	}
	remove := &cobra.Command{
		Use: "rm NAME", Short: "Permanently delete a secret that is not in use", Args: session.Takes("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if effect := endedByDeletion[args[0]]; effect != "" && !yes {
				return session.Usagef("deleting %s ends %s; add --yes to confirm", args[0], effect)
			}
			return session.Display(cmd.Context(), c.Session, session.Action((*api.Client).DeleteSecret, args[0]),
				c.LinePrinter("secret %s deleted", args[0]))
		},
	}
	remove.Flags().BoolVar(&yes, "yes", false, "confirm a deletion that ends all backups or notifications")
	rekey := &cobra.Command{
		Use: "rekey", Short: "Encrypt all secrets with the first key of secrets.key_file", Args: session.Takes(),
		Long: "Encrypt the current and the previous value of every secret with the first key of secrets.key_file,\n" +
			"so that the other keys can be removed. No child restarts.",
		RunE: func(cmd *cobra.Command, _ []string) error { return c.rekeySecrets(cmd.Context()) },
	}
	all := []*cobra.Command{put, c.secretsImport(), list, revert, rekey, remove}
	c.AddClientFlags(all...)
	return session.Group("secrets", "Manage passwords and keys for children", all...)
}

// rotation says how a new value reaches running children.
type rotation struct {
	restart bool
	watch   time.Duration
	undo    bool // the command is to restore service, so users that stay down are an error
}

// changeSecret performs a put or revert and, if asked to, restarts the secret's users.
func (c *command) changeSecret(ctx context.Context, o rotation, verb string, op session.Operation[supervisor.SecretInfo]) error {
	r, err := session.Send(ctx, c.Session, op)
	if err = cmp.Or(err, r.DecodeErr); err != nil {
		return err
	}
	s := r.Value
	if s.Version == 0 {
		return fmt.Errorf(
			"secret %s was %s, but its users could not be read and were not restarted; see supnode secrets list",
			s.Name, verb)
	}
	c.WarnIfUnencrypted(s)
	c.warnOfUnconfirmed(s.Unconfirmed)
	awaitsStart := len(s.Users) > 0 && !s.RoutesOnly && (!o.restart || len(s.Supervisors) == 0)
	pending := describe.When(awaitsStart, "; it takes effect at the next start of "+summarizeUsers(s.Users))
	if err := c.PrintAnswer(r.Pages[0], c.LinePrinter("secret %s %s (version %d)%s",
		s.Name, verb, s.Version, pending)); err != nil || !o.restart {
		return err
	}
	if err := c.restartUsers(ctx, s, o.watch); err != nil {
		return fmt.Errorf("%w%s", err,
			describe.When(s.Previous != 0, "\nthe new value remains; to undo it, run: supnode secrets revert "+s.Name+" --restart"))
	}
	if o.undo {
		return c.failedUsers(ctx, s)
	}
	return nil
}

// restartUsers restarts the apps that use a secret, until one fails. A restart that waits, as for a host that is down,
// says nothing against the value, and continues by itself.
func (c *command) restartUsers(ctx context.Context, s supervisor.SecretInfo, watch time.Duration) error {
	restart := supervisor.RestartOptions{Secret: s.Name, MinHealthyTime: supervisor.Of(max(watch, 0))}
	var waiting error
	for i, name := range s.Supervisors {
		err := rollout.Restart(ctx, c.Session, string(name), restart)
		if err == nil || session.FailedWith(err, supervisor.CodeStopPending) {
			waiting = errors.Join(waiting, err)
			continue
		}
		rest := s.Supervisors[i+1:]
		if len(rest) == 0 && waiting == nil {
			return err
		}
		left := describe.When(len(rest) > 0, "\nnot restarted: "+summarizeUsers(rest))
		return session.WithStatus(fmt.Errorf("%w%s", errors.Join(waiting, err), left), session.ExitRefused) // waiting would not repair it
	}
	return waiting
}

func (c *command) rekeySecrets(ctx context.Context) error {
	secrets, err := session.Fetch(ctx, c.Session, (*api.Client).Secrets)
	if err != nil {
		return err
	}
	answers, key := []json.RawMessage{}, ""
	for _, s := range secrets {
		r, err := session.Send(ctx, c.Session, session.With((*api.Client).RekeySecret, s.Name))
		if err == nil {
			answers, key = append(answers, r.Pages[0].Body), cmp.Or(r.Value.Key, key)
		} else if !session.FailedWith(err, supervisor.CodeSecretNotFound) {
			return fmt.Errorf("%w\n%d of %d secrets are done; keep the old keys until this command succeeds",
				err, len(answers), len(secrets))
		}
	}
	if c.JSON() {
		return c.PrintJSONList("secrets", answers)
	}
	_, err = fmt.Fprintf(c.Out, "%s encrypted%s\n",
		textutil.Count(len(answers), "secret", "secrets"), describe.When(key != "", " with key "+key))
	return err
}

// summarizeUsers lists the first few users.
func summarizeUsers[T ~string](users []T) string {
	const shown = 3
	var words []string
	for _, u := range users[:min(len(users), shown)] {
		words = append(words, string(u))
	}
	return strings.Join(words, ", ") + describe.When(len(users) > shown, " and others")
}

func (c *command) printSecrets(secrets []supervisor.SecretInfo) error {
	rows := [][]string{{"NAME", "VERSION", "UPDATED", "KEY", "USERS"}}
	for _, s := range secrets {
		key := cmp.Or(s.Key, "unencrypted") + describe.When(s.KeyMissing, " (missing)")
		if s.PreviousKey != "" && s.PreviousKey != s.Key {
			key += ", previous " + s.PreviousKey
		}
		rows = append(rows, []string{
			s.Name, strconv.FormatUint(s.Version, 10), s.UpdatedAt.Format(time.RFC3339), key, summarizeUsers(s.Users),
		})
	}
	return session.Table(c.Out, rows)
}

// failedUsers returns an error that names the supervisors that use a secret and have exceeded their
// restart intensity. A rolling restart does not start them.
func (c *command) failedUsers(ctx context.Context, secret supervisor.SecretInfo) error {
	all, err := session.Fetch(ctx, c.Session, (*api.Client).Supervisors)
	if err != nil {
		return fmt.Errorf("check for stopped users of secret %s: %w", secret.Name, err)
	}
	var errs []error
	for _, s := range all {
		if s.Health == nil || s.Health.Status != supervisor.HealthFailed {
			continue
		}
		uses := slices.ContainsFunc(secret.Users, func(user string) bool { return strings.HasPrefix(user, string(s.Name)+"/") })
		if _, nested := s.Name.Parent(); !nested { // the children of a stopped tree are not listed as users
			export, err := session.Fetch(ctx, c.Session, session.InspectManifest(s.Name))
			if err != nil && !session.FailedWith(err, supervisor.CodeNotRetained) {
				errs = append(errs, fmt.Errorf("check whether the stopped supervisor %s uses secret %s: %w", s.Name, secret.Name, err))
			}
			uses = slices.Contains(export.Manifest.SecretNames(), secret.Name)
		}
		if uses {
			errs = append(errs,
				fmt.Errorf("%s uses secret %s but has stopped after too many restarts; to start it, run: supnode restart %[1]s",
					s.Name, secret.Name))
		}
	}
	return errors.Join(errs...)
}
