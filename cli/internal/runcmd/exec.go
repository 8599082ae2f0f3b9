package runcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/cli/internal/lookup"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/internal/stream/console"
	"github.com/supnode/supnode/supervisor"
)

// exitNotRun is the status of exec if the program did not start or did not end by itself.
const exitNotRun = 255

var errNoTerminal = session.Usagef("-t needs a terminal, but the input is not one; omit -t")

func (c *command) exec() *cobra.Command {
	var interactive, tty bool
	cmd := &cobra.Command{
		Use: "exec SUP/CHILD [flags] -- COMMAND [ARG…]", Short: "Run a program in the context of a running child",
		Long: "Run a program in a child's container or, on the host, with its user, directory, variables and\n" +
			"secrets. For a replica set, the first ready replica is chosen. The program is killed when this\n" +
			"command or the child ends.\n\n" +
			"Input from a pipe or a file is always passed on, and input from a terminal with -i or -t. The exit\n" +
			"status is the program's, or 255 if the program did not start or was cut off.",
		Example: "  supnode exec shop/db -it -- psql\n  supnode exec shop/db -- pg_dump shop > shop.sql",
		Args: func(cmd *cobra.Command, args []string) error {
			if cmd.ArgsLenAtDash() != 1 || len(args) < 2 || args[0] == "" {
				return session.Usagef("expected a child, then -- and the command; usage: %s", cmd.UseLine())
			}
			return session.CheckPath(args[0])
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if tty && !isTerminalInput(c.In) {
				return errNoTerminal
			}
			k, err := c.childOrOnlyChild(cmd.Context(), args[0])
			if err != nil {
				return notRun(err)
			}
			return notRun(c.execIn(cmd.Context(), k, console.ExecRequest{Command: args[1:]}, interactive, tty))
		},
	}
	cmd.Flags().BoolVarP(&interactive, "interactive", "i", false, "pass input from a terminal")
	cmd.Flags().BoolVarP(&tty, "tty", "t", false, "give the program a terminal; implies -i")
	c.AddClientFlags(cmd)
	cmd.PersistentPreRun = func(*cobra.Command, []string) {} // -o json must not filter the program's output
	return cmd
}

// notRun keeps supnode's own failures apart from the program's.
func notRun(err error) error {
	if err == nil || errors.As(err, new(session.ProgramStatus)) || session.IsUsage(err) {
		return err
	}
	return session.WithStatus(err, exitNotRun)
}

// childOrOnlyChild resolves SUP/CHILD, or SUP if it has one child or set.
func (c *command) childOrOnlyChild(ctx context.Context, path string) (supervisor.Key, error) {
	if strings.Contains(path, "/") {
		k, _ := supervisor.Name(path).Parent()
		return k, nil
	}
	child, err := lookup.OnlyChild(ctx, c.Session, path, true)
	return session.ChildKey(path, child), err
}

func isTerminalInput(in io.Reader) bool {
	f, ok := in.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// execIn runs a program beside a child, or attaches to the child, with this command's streams.
func (c *command) execIn(ctx context.Context, k supervisor.Key, request console.ExecRequest, interactive, tty bool) error {
	client := console.Client{In: c.In, Out: c.Out, Err: c.Err}
	if isTerminalInput(c.In) && !interactive && !tty {
		client.In = nil
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP) // so that the terminal is restored
	defer stop()
	var screen int
	if tty {
		screen = int(c.In.(*os.File).Fd())
		client.Resized = watchSize(ctx, screen)
	}
	if tty && !request.Attach {
		request.Terminal = &console.Terminal{Type: os.Getenv("TERM"), Size: sizeOf(screen)}
	}
	carrier, err := c.OpenConsole(ctx, k, request)
	if err != nil {
		return err
	}
	if tty {
		before, err := term.MakeRaw(screen)
		if err != nil {
			carrier.Close()
			return fmt.Errorf("prepare the terminal: %w", err)
		}
		defer term.Restore(screen, before)
	}
	status, err := client.Run(ctx, carrier)
	switch {
	case err != nil:
		return errors.New(eventline.Printable(fmt.Sprintf("%s: %s", k, err)))
	case status != 0:
		return session.ProgramStatus(status)
	}
	return nil
}

func sizeOf(terminal int) console.Size {
	columns, rows, _ := term.GetSize(terminal) // zero means unknown
	return console.Size{Rows: uint16(rows), Columns: uint16(columns)}
}

// watchSize sends the size of a terminal after each change, until ctx is done.
func watchSize(ctx context.Context, terminal int) <-chan console.Size {
	changed, sizes := make(chan os.Signal, 1), make(chan console.Size)
	signal.Notify(changed, syscall.SIGWINCH)
	go func() {
		defer signal.Stop(changed)
		for ctx.Err() == nil {
			select {
			case <-changed:
				select {
				case sizes <- sizeOf(terminal):
				case <-ctx.Done():
				}
			case <-ctx.Done():
			}
		}
	}()
	return sizes
}
