package datacmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/cli/internal/upload"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) bundles() *cobra.Command {
	put := &cobra.Command{
		Use: "put PATH", Short: "Upload a directory, archive or file and print its digest", Args: session.Takes("PATH"),
		Long: "Upload a directory, a tar or zip archive, or one file, and print the digest to use as a command's\n" +
			"bundle. apply and run do this themselves; the digest is needed for the API and in config files.\n" +
			"A bundle that nothing uses is deleted after an hour.",
		Example: "  supnode bundles put ./dist",
		RunE: func(cmd *cobra.Command, args []string) error {
			source, err := bundle.Open(args[0])
			if err != nil {
				return session.Usagef("%w", err)
			}
			ans, err := upload.Bundle(cmd.Context(), c.Session, source)
			if err != nil {
				return err
			}
			return c.PrintAnswer(ans, c.LinePrinter("%s", source.Digest))
		},
	}
	list := &cobra.Command{
		Use: "list", Short: "List bundles and their users", Args: session.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return session.DisplayList(cmd.Context(), c.Session, (*api.Client).Bundles, "bundles", c.printBundles)
		},
	}
	remove := &cobra.Command{
		Use: "rm DIGEST", Short: "Delete a bundle that is not in use from every node", Args: session.Takes("DIGEST"),
		Long: "Delete a bundle from every node at once, for example after an upload by mistake. DIGEST may be\n" +
			"abbreviated. Earlier revisions that name the bundle can no longer be restored.",
		RunE: func(cmd *cobra.Command, args []string) error { return c.deleteBundle(cmd.Context(), args[0]) },
	}
	c.AddClientFlags(put, list, remove)
	return session.Group("bundles", "Manage the files that commands run from", put, list, remove)
}

func (c *command) deleteBundle(ctx context.Context, prefix string) error {
	const minDigits = 6
	if prefix = strings.TrimPrefix(prefix, supervisor.DigestPrefix); len(prefix) < minDigits {
		return session.Usagef("give at least %d digits of the digest; see supnode bundles list", minDigits)
	}
	listed, err := session.Fetch(ctx, c.Session, (*api.Client).Bundles)
	if err != nil {
		return err
	}
	listed = slices.DeleteFunc(listed, func(b supervisor.BundleInfo) bool { return !strings.HasPrefix(b.Digest.Hex(), prefix) })
	if len(listed) != 1 {
		return fmt.Errorf("%d bundles match %q; see supnode bundles list", len(listed), prefix)
	}
	r, err := session.Send(ctx, c.Session, session.With((*api.Client).DeleteBundle, listed[0].Digest))
	if err != nil {
		return err
	}
	if len(r.Value) > 0 {
		fmt.Fprintf(c.Err, "warning: the files may remain on %s for up to an hour of running\n", summarizeUsers(r.Value))
	}
	return c.PrintAnswer(r.Pages[0], c.LinePrinter("bundle %s deleted", listed[0].Digest.Short()))
}

func (c *command) printBundles(all []supervisor.BundleInfo) error {
	rows := [][]string{{"DIGEST", "SIZE", "ENTRIES", "UPLOADED", "SERVERS", "USED BY"}}
	for _, b := range all {
		rows = append(rows, []string{
			string(b.Digest), describe.Size(b.Size), fmt.Sprint(b.Entries), describe.Time(b.UploadedAt),
			describe.When(len(b.Servers) == 0, "none") + strings.Trim(fmt.Sprint(b.Servers), "[]"), strings.Join(b.Users, ", "),
		})
	}
	if err := session.Table(c.Out, rows); err != nil {
		return err
	}
	if slices.ContainsFunc(all, func(b supervisor.BundleInfo) bool { return len(b.Users) == 0 }) {
		fmt.Fprintln(c.Err, "USED BY omits earlier revisions and stopped supervisors; their bundles are kept for a rollback or a start")
	}
	return nil
}
