package cli

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/eventline"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/internal/httpclient"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/internal/textutil"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) bundles() *cobra.Command {
	put := &cobra.Command{
		Use: "put PATH", Short: "Upload a directory, archive or file and print its digest", Args: takes("PATH"),
		Long: "Upload a directory, a tar or zip archive, or one file, and print the digest to use as a command's\n" +
			"bundle. apply and run do this themselves; the digest is needed for the API and in config files.\n" +
			"A bundle that nothing uses is deleted after an hour.",
		Example: "  supnode bundles put ./dist",
		RunE: func(cmd *cobra.Command, args []string) error {
			source, err := bundle.Open(args[0])
			if err != nil {
				return usagef("%w", err)
			}
			ans, err := c.putBundle(cmd.Context(), source)
			if err != nil {
				return err
			}
			return c.printAnswer(ans, c.printsLine("%s", source.Digest))
		},
	}
	list := &cobra.Command{
		Use: "list", Short: "List bundles and their users", Args: takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return displayList(cmd.Context(), c, (*api.Client).Bundles, "bundles", c.printBundles)
		},
	}
	remove := &cobra.Command{
		Use: "rm DIGEST", Short: "Delete a bundle that is not in use from every node", Args: takes("DIGEST"),
		Long: "Delete a bundle from every node at once, for example after an upload by mistake. DIGEST may be\n" +
			"abbreviated. Earlier revisions that name the bundle can no longer be restored.",
		RunE: func(cmd *cobra.Command, args []string) error { return c.deleteBundle(cmd.Context(), args[0]) },
	}
	c.addClientFlags(put, list, remove)
	return group("bundles", "Manage the files that commands run from", put, list, remove)
}

func (c *command) deleteBundle(ctx context.Context, prefix string) error {
	const minDigits = 6
	if prefix = strings.TrimPrefix(prefix, supervisor.DigestPrefix); len(prefix) < minDigits {
		return usagef("give at least %d digits of the digest; see supnode bundles list", minDigits)
	}
	listed, err := fetch(ctx, c, (*api.Client).Bundles)
	if err != nil {
		return err
	}
	listed = slices.DeleteFunc(listed, func(b supervisor.BundleInfo) bool { return !strings.HasPrefix(b.Digest.Hex(), prefix) })
	if len(listed) != 1 {
		return fmt.Errorf("%d bundles match %q; see supnode bundles list", len(listed), prefix)
	}
	r, err := send(ctx, c, with((*api.Client).DeleteBundle, listed[0].Digest))
	if err != nil {
		return err
	}
	if len(r.value) > 0 {
		fmt.Fprintf(c.Err, "warning: the files may remain on %s for up to an hour of running\n", summarizeUsers(r.value))
	}
	return c.printAnswer(r.pages[0], c.printsLine("bundle %s deleted", listed[0].Digest.Short()))
}

func (c *command) printBundles(all []supervisor.BundleInfo) error {
	rows := [][]string{{"DIGEST", "SIZE", "ENTRIES", "UPLOADED", "SERVERS", "USED BY"}}
	for _, b := range all {
		rows = append(rows, []string{
			string(b.Digest), roundSize(b.Size), fmt.Sprint(b.Entries), clock(b.UploadedAt),
			when(len(b.Servers) == 0, "none") + strings.Trim(fmt.Sprint(b.Servers), "[]"), strings.Join(b.Users, ", "),
		})
	}
	if err := table(c.Out, rows); err != nil {
		return err
	}
	if slices.ContainsFunc(all, func(b supervisor.BundleInfo) bool { return len(b.Users) == 0 }) {
		fmt.Fprintln(c.Err, "USED BY omits earlier revisions and stopped supervisors; their bundles are kept for a rollback or a start")
	}
	return nil
}

func roundSize(n int64) string {
	switch {
	case n < 1<<10:
		return fmt.Sprintf("%d B", n)
	case n < 1<<20:
		return fmt.Sprintf("%.1f KiB", float64(n)/(1<<10))
	}
	return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20))
}

func describeSource(s *bundle.Source) string {
	return fmt.Sprintf("%s (%s, %s) as %s", eventline.Printable(s.Path), textutil.Count(s.Entries, "entry", "entries"), roundSize(s.Size), s.Digest.Short())
}

func (c *command) upload(ctx context.Context, sources []*bundle.Source) error {
	for _, source := range sources {
		if _, err := c.putBundle(ctx, source); err != nil {
			return err
		}
	}
	return nil
}

// putBundle uploads a bundle unless the cluster has it, and shows the progress on a terminal.
func (c *command) putBundle(ctx context.Context, source *bundle.Source) (httpclient.Answer, error) {
	cl, err := c.cluster()
	if err != nil {
		return httpclient.Answer{}, err
	}
	var shown time.Time
	ans, err := cl.PutBundle(ctx, source, func(done int64) {
		name := eventline.Printable(filepath.Base(source.Path))
		if done == source.Size {
			c.statusLine(name + ": copying to the servers")
		} else if time.Since(shown) < 100*time.Millisecond {
			return
		} else {
			c.statusLine(fmt.Sprintf("%s: uploaded %s of %s", name, roundSize(done), roundSize(source.Size)))
		}
		shown = time.Now()
	})
	if c.statusLine(""); err != nil {
		return ans, fmt.Errorf("upload %s: %w", source.Path, err)
	}
	if !shown.IsZero() && !c.isJSON() {
		fmt.Fprintln(c.Err, "uploaded", describeSource(source))
	}
	if !shown.IsZero() && source.Warning != "" {
		fmt.Fprintf(c.Err, "warning: %s: %s\n", eventline.Printable(source.Path), source.Warning)
	}
	return ans, nil
}

// statusLine replaces the last line of a terminal.
func (c *command) statusLine(text string) {
	if eventline.IsTerminal(c.Err) {
		fmt.Fprint(c.Err, "\r\x1b[K"+text)
	}
}

// printUploads names the bundles that an apply would upload.
func (c *command) printUploads(ctx context.Context, f *applied) error {
	if len(f.sources) == 0 {
		return nil
	}
	listed, err := fetch(ctx, c, (*api.Client).Bundles)
	for _, s := range f.sources {
		if !slices.ContainsFunc(listed, func(b supervisor.BundleInfo) bool { return b.Digest == s.Digest && len(b.Servers) > 0 }) && err == nil {
			if f.Uploads = append(f.Uploads, s.Path); !c.isJSON() {
				fmt.Fprintln(c.Out, "would upload", describeSource(s))
			}
		}
	}
	return err
}

// showDistribution reports on a terminal how many nodes have unpacked the bundles, until stop is
// called.
func (c *command) showDistribution(ctx context.Context, sources []*bundle.Source) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		shown := map[supervisor.Digest]int{}
		for poll.Sleep(ctx, time.Second) && ctx.Err() == nil && len(sources) > 0 && eventline.IsTerminal(c.Err) {
			listed, _ := fetch(ctx, c, (*api.Client).Bundles) // the apply reports errors
			for _, b := range listed {
				last, known := shown[b.Digest]
				if (!known || last != b.Unpacked) && slices.ContainsFunc(sources, func(s *bundle.Source) bool { return s.Digest == b.Digest }) {
					shown[b.Digest] = b.Unpacked
					fmt.Fprintf(c.Err, "bundle %s is unpacked on %s\n", b.Digest.Short(), textutil.Count(b.Unpacked, "node", "nodes"))
				}
			}
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}
