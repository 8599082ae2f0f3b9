package datacmd

import (
	"archive/tar"
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

// volumes returns the commands that manage named volumes.
func (c *command) volumes() *cobra.Command {
	const stopped = "\nThe volume's users must be stopped. Requires the admin role."
	list := &cobra.Command{
		Use: "list", Short: "List named volumes, their copies and their users", Args: session.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return session.DisplayList(cmd.Context(), c.Session, (*api.Client).Volumes, "volumes", c.printVolumes)
		},
	}
	export := &cobra.Command{
		Use: "export SUP/NAME [FILE]", Short: "Write a volume as a tar archive", Args: session.TakesOptional("SUP/NAME", "FILE"),
		Long:    "Write a volume as a tar archive to FILE, or to standard output." + stopped,
		Example: "  supnode volumes export shop/pgdata pgdata.tar\n  supnode volumes export shop/pgdata | zstd > pgdata.tar.zst",
		RunE:    onVolume(c.exportVolume),
	}
	load := &cobra.Command{
		Use: "import SUP/NAME NODE [FILE]", Short: "Replace a volume with a tar archive",
		Args: session.TakesOptional("SUP/NAME", "NODE", "FILE"),
		Long: "Create a copy of a volume on NODE from the tar archive in FILE, or on standard input. The archive\nmay be compressed with gzip. It becomes the current copy, and the others are retired." +
			stopped,
		Example: "  supnode volumes import shop/pgdata n2 pgdata.tar",
		RunE:    onVolume(c.importVolume),
	}
	move := &cobra.Command{
		Use: "move SUP/NAME NODE", Short: "Move a volume to another node", Args: session.Takes("SUP/NAME", "NODE"),
		Long: "Copy a volume to NODE. The former copy is retired, and stays until it is removed." + stopped,
		RunE: onVolume(func(ctx context.Context, k supervisor.Key, args []string) error {
			return c.changeVolume(ctx, func(cl *api.Client, ctx context.Context) (api.VolumeChange, error) {
				return cl.MoveVolume(ctx, k, supervisor.NodeName(args[0]))
			})
		}),
	}
	bind := &cobra.Command{
		Use: "bind SUP/NAME COPY", Short: "Choose the current copy of a volume", Args: session.Takes("SUP/NAME", "COPY"),
		Long: "Make COPY the current copy of a volume, and retire the others." + stopped,
		RunE: onVolume(func(ctx context.Context, k supervisor.Key, args []string) error {
			return c.changeVolume(ctx, func(cl *api.Client, ctx context.Context) (api.VolumeChange, error) {
				return cl.BindVolume(ctx, k, args[0])
			})
		}),
	}
	var yes bool
	remove := &cobra.Command{
		Use: "rm SUP/NAME [COPY]", Short: "Delete a copy of a volume", Args: session.TakesOptional("SUP/NAME", "COPY"),
		Long: "Delete COPY, or else the current copy. Deleting the current copy requires --yes and that its\n" +
			"users are stopped; the next one gets an empty volume. Requires the admin role.",
		RunE: onVolume(func(ctx context.Context, k supervisor.Key, args []string) error {
			return c.removeVolume(ctx, k, append(args, "")[0], yes)
		}),
	}
	remove.Flags().BoolVar(&yes, "yes", false, "confirm the deletion of a copy that is not retired")
	all := []*cobra.Command{list, export, load, move, bind, c.restore(), remove}
	c.AddClientFlags(all...)
	return session.Group("volumes", "Manage the named volumes in which commands keep data", all...)
}

// onVolume adapts a command whose first argument is a volume. run gets the other arguments.
func onVolume(run func(context.Context, supervisor.Key, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		of, name, _ := strings.Cut(args[0], "/")
		k := supervisor.Key{Supervisor: supervisor.Name(of), Child: supervisor.ChildID(name)}
		if !k.Supervisor.Valid() || !k.Child.Valid() {
			return session.Usagef(
				"%q is not a volume; use SUP/NAME with a top-level supervisor, as `supnode volumes list` shows it",
				args[0])
		}
		return run(cmd.Context(), k, args[1:])
	}
}

func (c *command) printVolumes(all []supervisor.VolumeInfo) error {
	rows := [][]string{{"VOLUME", "COPY", "NODE", "STATE", "USED BY", "SIZE", "LAST USED", "DETAIL"}}
	for _, v := range all {
		name, state := fmt.Sprintf("%s/%s", v.Supervisor, v.Name), "unused"
		switch {
		case v.Problem != "":
			state = "blocked"
		case v.Copy == "":
			state = "unbound"
		case v.InUse:
			state = "in use"
		}
		current := []string{
			name, cmp.Or(v.Copy, "-"), cmp.Or(string(v.Node), "-"), state, strings.Join(v.Users, ", "),
			"", describe.WholeSeconds(v.LastUsed), v.Problem,
		}
		rows = append(rows, current)
		for _, held := range v.Copies {
			size, used := "", describe.WholeSeconds(held.LastUsed)
			if held.Size != nil {
				size = describe.Size(*held.Size)
			}
			if held.ID == v.Copy && held.Node == v.Node {
				copy(current[5:], []string{size, used, cmp.Or(v.Problem, held.Path)})
			} else {
				rows = append(rows, []string{name, held.ID, string(held.Node), string(held.State), "", size, used, held.Path})
			}
		}
	}
	return session.Table(c.Out, rows)
}

func (c *command) changeVolume(ctx context.Context, op session.Operation[api.VolumeChange]) error {
	change, err := session.Fetch(ctx, c.Session, op)
	if err != nil {
		return err
	}
	for _, warning := range change.Warnings {
		fmt.Fprintln(c.Err, "warning:", eventline.Printable(warning))
	}
	v := change.Volume
	return c.PrintResult(change, fmt.Sprintf("volume %s/%s is now copy %s on %s", v.Supervisor, v.Name, v.Copy, v.Node))
}

func (c *command) exportVolume(ctx context.Context, k supervisor.Key, args []string) error {
	cl, err := c.Client()
	if err != nil {
		return err
	}
	_, err = c.writeBackup(append(args, "-")[0], func(w io.Writer) error { return cl.ExportVolume(ctx, k, w) })
	return err
}

func (c *command) importVolume(ctx context.Context, k supervisor.Key, args []string) error {
	archive, err := c.Open(append(args, "-")[1])
	if err != nil {
		return err
	}
	defer archive.Close()
	input := bufio.NewReaderSize(archive, 64<<10)
	start, err := input.Peek(input.Size())
	if err != nil && err != io.EOF {
		return err
	}
	empty := err == io.EOF && hasOnlyDirectories(start)
	return c.changeVolume(ctx, func(cl *api.Client, ctx context.Context) (api.VolumeChange, error) {
		change, err := cl.ImportVolume(ctx, k, supervisor.NodeName(args[0]), input)
		if empty { // Docker creates an empty volume for a mistyped name
			change.Warnings = append(change.Warnings, fmt.Sprintf("the archive has no files, so the users of %s start without data", k))
		}
		return change, err
	})
}

// hasOnlyDirectories reports whether a tar archive, which may be compressed with gzip, has no other entries.
func hasOnlyDirectories(archive []byte) bool {
	entries := tar.NewReader(bytes.NewReader(archive))
	if plain, err := gzip.NewReader(bytes.NewReader(archive)); err == nil {
		entries = tar.NewReader(plain)
	}
	for {
		if h, err := entries.Next(); err != nil || h.Typeflag != tar.TypeDir {
			return err == io.EOF
		}
	}
}

func (c *command) removeVolume(ctx context.Context, k supervisor.Key, id string, confirmed bool) error {
	all, err := session.Fetch(ctx, c.Session, (*api.Client).Volumes)
	if err != nil {
		return err
	}
	var v supervisor.VolumeInfo
	if i := slices.IndexFunc(all, func(v supervisor.VolumeInfo) bool { return v.Supervisor == k.Supervisor && v.Name == k.Child }); i >= 0 {
		v = all[i]
	}
	id = cmp.Or(id, v.Copy)
	active := slices.ContainsFunc(v.Copies, func(held supervisor.VolumeCopy) bool {
		return held.ID == id && held.State == supervisor.CopyActive
	})
	switch {
	case id == "":
		return fmt.Errorf("volume %s has no current copy; see `supnode volumes list` for its other copies", k)
	case !confirmed && (active || id == v.Copy):
		return session.Usagef(
			"copy %s may hold the current data of volume %s, and deleting it cannot be undone; add --yes to confirm",
			id, k)
	case !confirmed:
		if err := c.checkNotReplaced(ctx, k, id); err != nil {
			return err
		}
	}
	remaining, err := session.Fetch(ctx, c.Session, func(cl *api.Client, ctx context.Context) (supervisor.NodeName, error) {
		return cl.RemoveVolume(ctx, k, id)
	})
	if err != nil {
		return err
	}
	line := fmt.Sprintf("deleted copy %s of volume %s", id, k)
	if remaining != "" {
		line = fmt.Sprintf(
			"unbound volume %s; its copy on %s could not be reached, so remove it when `supnode volumes list` shows it again",
			k, remaining)
	}
	return c.PrintResult(struct {
		Remaining supervisor.NodeName `json:"remaining,omitempty"`
	}{remaining}, line)
}
