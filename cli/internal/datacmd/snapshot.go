package datacmd

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/host/durable"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) snapshot() *cobra.Command {
	var noBundles bool
	save := &cobra.Command{
		Use: "save FILE", Short: "Save a snapshot of the cluster state to a file", Args: session.Takes("FILE"),
		Long: "Save the cluster state, including every acknowledged write. The snapshot is verified before\n" +
			"it replaces an existing file. It may contain secrets, so only its owner can read it.\n" +
			"If FILE is -, the snapshot goes to standard output and the summary to standard error.\n" +
			"The snapshot contains the bundles, unless --no-bundles is given. Requires the admin role.\n\n" +
			"A snapshot contains no volumes. To back those up, see `supnode backups setup`.",
		Example: "  supnode snapshot save state.snap\n  supnode snapshot save - | gzip > state.snap.gz",
		RunE: func(cmd *cobra.Command, args []string) error {
			cl, err := c.HTTP()
			if err != nil {
				return err
			}
			var saved backup
			var data bytes.Buffer // a pipe cannot take back a download that fails halfway
			if err := cl.Snapshot(cmd.Context(), func(from io.Reader) (err error) {
				data.Reset()
				if _, err = data.ReadFrom(from); err == nil {
					saved, err = readBackup(bytes.NewReader(data.Bytes()))
				}
				return err
			}); err != nil {
				return err
			}
			summary, err := c.writeBackup(args[0], func(w io.Writer) error {
				if len(saved.listed) > 0 && !noBundles {
					var size byteCounter
					err := c.writeWithBundles(cmd.Context(), cl, io.MultiWriter(w, &size), data.Bytes(), &saved)
					saved.Size = supervisor.Size(size)
					return err
				}
				_, err := w.Write(data.Bytes())
				return err
			})
			if err != nil {
				return err
			}
			return c.printBackup(summary, saved)
		},
	}
	inspect := &cobra.Command{
		Use: "inspect FILE", Short: "Verify a snapshot and summarize its contents", Args: session.Takes("FILE"),
		Long: "Verify a snapshot and summarize its contents. If FILE is -, read standard input.",
		RunE: func(_ *cobra.Command, args []string) error {
			from, err := c.Open(args[0])
			if err != nil {
				return err
			}
			defer from.Close()
			is, err := inspectBackup(from)
			if err != nil {
				return fmt.Errorf("invalid snapshot %s: %w", args[0], err)
			}
			return c.printBackup(c.Out, is)
		},
	}
	save.Flags().BoolVar(&noBundles, "no-bundles", false, "leave out the contents of bundles")
	c.AddClientFlags(save)
	c.AddOutputFlag(inspect)
	return session.Group("snapshot", "Save the cluster state to a file, and inspect such files", save, inspect)
}

// backup summarizes a backup file.
type backup struct {
	Cluster     string                `json:"cluster"`
	Time        time.Time             `json:"time"` // of the last change in it
	Version     int                   `json:"version"`
	Index       uint64                `json:"index"`
	Size        supervisor.Size       `json:"size"`
	Supervisors int                   `json:"supervisors"`
	Children    int                   `json:"children"`
	Servers     []supervisor.NodeName `json:"servers"`
	Agents      int                   `json:"agents"`
	Bundles     int                   `json:"bundles,omitempty"` // whose contents it includes

	listed []supervisor.Digest
}

// readBackup verifies and summarizes the snapshot of a backup.
func readBackup(r io.Reader) (b backup, err error) {
	counted := &io.LimitedReader{R: r, N: math.MaxInt64}
	s, err := fsm.Options{ShareSpecs: true}.Restore(counted)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return b, fmt.Errorf("file is truncated: %w", err)
	}
	if err != nil {
		return b, err
	}
	b = backup{
		Cluster: s.Cluster(), Time: s.Wall(), Version: s.Version(), Index: s.Index(),
		Size: supervisor.Size(math.MaxInt64 - counted.N), Servers: []supervisor.NodeName{},
	}
	for sv := range s.Supervisors() {
		b.Supervisors++
		b.Children += s.CountChildren(sv.Name)
	}
	for _, listed := range s.Bundles() {
		b.listed = append(b.listed, listed.Digest)
	}
	for n := range s.Nodes() {
		if n.Voter {
			b.Servers = append(b.Servers, n.Name)
		} else {
			b.Agents++
		}
	}
	return b, nil
}

func (c *command) printBackup(out io.Writer, b backup) error {
	if c.JSON() {
		return session.WriteJSON(out, b)
	}
	var servers []string
	for _, s := range b.Servers {
		servers = append(servers, string(s))
	}
	return session.Pairs(out, [][2]string{
		{"cluster", b.Cluster}, {"time", b.Time.Format(time.RFC3339)}, {"version", fmt.Sprint(b.Version)},
		{"index", fmt.Sprint(b.Index)}, {"size", b.Size.String()},
		{"supervisors", fmt.Sprint(b.Supervisors)}, {"children", fmt.Sprint(b.Children)},
		{"servers", strings.Join(servers, ", ")}, {"agents", fmt.Sprint(b.Agents)},
		{"bundles", describe.When(len(b.listed) > 0, fmt.Sprintf("%d of %d included", b.Bundles, len(b.listed)))},
	})
}

// writeBackup writes a backup to path and returns where to print the summary. Regular files are replaced
// atomically; standard output, pipes and devices are written in place.
func (c *command) writeBackup(path string, write func(io.Writer) error) (summary io.Writer, err error) {
	if path == "-" || path == "/dev/stdout" || path == "/dev/fd/1" || path == "/proc/self/fd/1" {
		return c.Err, write(eventline.ForLog(c.Out)) // escaped only on a terminal
	}
	info, err := os.Stat(path)
	if err == nil && !info.IsDir() && (!info.Mode().IsRegular() || path == "/dev/stderr" || strings.HasPrefix(path, "/dev/fd/")) {
		f, err := os.OpenFile(path, os.O_WRONLY|os.O_TRUNC, 0)
		if err != nil {
			return c.Out, err
		}
		return c.Out, errors.Join(write(f), f.Close())
	}
	return c.Out, durable.Replace(path, 0o600, write)
}
