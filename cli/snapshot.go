package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) snapshot() *cobra.Command {
	save := &cobra.Command{
		Use: "save FILE", Short: "Back up the cluster state to a file", Args: takes("FILE"),
		Long: "Back up the cluster state, including every acknowledged write. The backup is verified before\n" +
			"it replaces an existing file. It may contain secrets, so only its owner can read it.\n" +
			"Requires the admin role.",
		RunE: func(cmd *cobra.Command, args []string) error {
			cl, err := c.cluster()
			if err != nil {
				return err
			}
			defer cl.Close()
			var saved backup
			if err := replaceFile(args[0], func(f *os.File) error {
				return cl.Snapshot(cmd.Context(), func(from io.Reader) (err error) {
					if _, err = f.Seek(0, io.SeekStart); err == nil {
						err = f.Truncate(0)
					}
					if err == nil {
						_, err = io.Copy(f, from)
					}
					if err == nil {
						saved, err = readBackup(f)
					}
					return err
				})
			}); err != nil {
				return err
			}
			return c.printBackup(saved)
		},
	}
	inspect := &cobra.Command{
		Use: "inspect FILE", Short: "Verify a backup and summarize its contents", Args: takes("FILE"),
		RunE: func(_ *cobra.Command, args []string) error {
			f, err := os.Open(args[0])
			if err != nil {
				return err
			}
			defer f.Close()
			is, err := readBackup(f)
			if err != nil {
				return fmt.Errorf("invalid backup %s: %w", args[0], err)
			}
			return c.printBackup(is)
		},
	}
	c.asks(save)
	c.prints(inspect)
	return group("snapshot", "Create and inspect backups", save, inspect)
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
}

// readBackup reads a backup whole.
func readBackup(f *os.File) (b backup, err error) {
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return b, err
	}
	s, err := fsm.Restore(f)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return b, fmt.Errorf("file is truncated: %w", err)
	}
	if err != nil {
		return b, err
	}
	is, err := f.Stat()
	if err != nil {
		return b, err
	}
	b = backup{Cluster: s.Cluster(), Time: s.Wall(), Version: s.Version(), Index: s.Index(), Size: supervisor.Size(is.Size()), Servers: []supervisor.NodeName{}}
	for sv := range s.Supervisors() {
		b.Supervisors++
		b.Children += s.CountChildren(sv.Name)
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

func (c *command) printBackup(b backup) error {
	if c.output == "json" {
		body, err := json.Marshal(b)
		if err != nil {
			return err
		}
		return writeIndented(c.Out, body)
	}
	var servers []string
	for _, s := range b.Servers {
		servers = append(servers, string(s))
	}
	return pairs(c.Out, [][2]string{
		{"cluster", b.Cluster}, {"time", b.Time.Format(time.RFC3339)}, {"version", fmt.Sprint(b.Version)}, {"index", fmt.Sprint(b.Index)}, {"size", b.Size.String()},
		{"supervisors", fmt.Sprint(b.Supervisors)}, {"children", fmt.Sprint(b.Children)}, {"servers", strings.Join(servers, ", ")}, {"agents", fmt.Sprint(b.Agents)},
	})
}

// replaceFile writes a file atomically, with mode 0600.
func replaceFile(path string, write func(*os.File) error) error {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-") // 0600
	if named := (*os.PathError)(nil); errors.As(err, &named) {
		return fmt.Errorf("cannot write %s: %w", path, named.Err)
	}
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // nothing, once it is in its place
	err = write(f)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return fmt.Errorf("cannot replace %s: %w", path, errors.Unwrap(err))
	}
	return nil
}
