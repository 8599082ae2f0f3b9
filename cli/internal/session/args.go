package session

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

// Group returns a command that only holds subcommands. Package cli makes it require one of them.
func Group(use, short string, below ...*cobra.Command) *cobra.Command {
	g := &cobra.Command{Use: use, Short: short}
	g.AddCommand(below...)
	return g
}

// Takes requires exactly the named arguments. Empty ones are rejected, because an unset shell
// variable would otherwise address a different resource.
func Takes(arguments ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < len(arguments):
			return Usagef("%s is missing; usage: %s", arguments[len(args)], cmd.UseLine())
		case len(args) > len(arguments):
			return Usagef("unexpected argument %q; usage: %s", args[len(arguments)], cmd.UseLine())
		}
		if i := slices.Index(args, ""); i >= 0 {
			return Usagef("%s is empty; usage: %s", arguments[i], cmd.UseLine())
		}
		return nil
	}
}

// TakesOptional is like Takes, but the last argument may be left out.
func TakesOptional(arguments ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		return Takes(arguments[:min(len(arguments), max(len(args), len(arguments)-1))]...)(cmd, args)
	}
}

// CheckPath rejects a path with an empty element, such as shop/$SET with SET unset.
func CheckPath(path string) error {
	if path != "" && slices.Contains(strings.Split(path, "/"), "") {
		return Usagef("invalid path %q: expected SUP or SUP/ID, with no empty element", path)
	}
	return nil
}

// AcceptChildPath lets commands whose arguments begin with SUP CHILD also accept SUP/CHILD.
func AcceptChildPath(cmds ...*cobra.Command) {
	for _, cmd := range cmds {
		required, takesValue := strings.CutSuffix(cmd.Use, " [VALUE]")
		words, check, run := len(strings.Fields(required))-1, cmd.Args, cmd.RunE
		split := func(args []string) []string {
			// SUP may be a path too, so only the last argument tells a VALUE from a TYPE.
			if len(args) == words-1 || takesValue && len(args) == words && (args[words-1] == "-" || json.Valid([]byte(args[words-1]))) {
				if k, ok := supervisor.Name(args[0]).Parent(); ok {
					return append([]string{string(k.Supervisor), string(k.Child)}, args[1:]...)
				}
			}
			return args
		}
		cmd.Args = func(cmd *cobra.Command, args []string) error { return check(cmd, split(args)) }
		cmd.RunE = func(cmd *cobra.Command, args []string) error { return run(cmd, split(args)) }
	}
}

// choice is a flag that has one of a few values.
type choice struct {
	value *string
	of    []string
}

// AddChoiceFlag adds an enum flag with shell completion; short may be empty.
func AddChoiceFlag(cmd *cobra.Command, into *string, name, short, usage string, of ...string) {
	cmd.Flags().VarP(choice{into, of}, name, short, usage)
	_ = cmd.RegisterFlagCompletionFunc(name, cobra.FixedCompletions(of, cobra.ShellCompDirectiveNoFileComp))
}

func (c choice) String() string { return *c.value }

func (c choice) Type() string { return "string" }

func (c choice) Set(s string) error {
	if !slices.Contains(c.of, s) {
		return errors.New(OneOf(c.of))
	}
	*c.value = s
	return nil
}

// OneOf formats alternatives as "a, b or c".
func OneOf(words []string) string {
	last := len(words) - 1
	return strings.Join(words[:last], ", ") + " or " + words[last]
}

// CheckRange returns a usage error if a flag's value is out of range.
func CheckRange(flag string, n, least, most int) error {
	if n < least || n > most {
		return Usagef("--%s %d: must be between %d and %d", flag, n, least, most)
	}
	return nil
}

// AddYesFlag adds the flag that confirms the deletion of saved state.
func AddYesFlag(cmd *cobra.Command, yes *bool) {
	cmd.Flags().BoolVar(yes, "yes", false, "confirm the deletion of saved state, such as checkpoints")
}

// UnconfirmedDeletion is the error of a command that would delete the saved state at a path without that flag.
func UnconfirmedDeletion(path any) error {
	return Usagef("%s has saved state, and deleting it cannot be undone; add --yes to confirm", path)
}

// AddNowFlag adds the --now flag.
func AddNowFlag(cmd *cobra.Command, now *bool) {
	cmd.Flags().BoolVar(now, "now", false, "kill immediately, even if a graceful stop is in progress")
}

// AtOnce applies --now to the stops requested with ctx.
func AtOnce(ctx context.Context, now bool) context.Context {
	if now {
		return api.AtOnce(ctx)
	}
	return ctx
}

// ParseSince parses a --since value: an age such as 90s or 2d, an RFC 3339 time, or a UTC date.
func ParseSince(text string, now time.Time) (time.Time, error) {
	if d, err := time.ParseDuration(text); err == nil && d >= 0 {
		return now.Add(-d), nil
	}
	if days, ok := strings.CutSuffix(text, "d"); ok {
		if n, err := strconv.ParseUint(days, 10, 16); err == nil {
			return now.AddDate(0, 0, -int(n)), nil
		}
	}
	for _, layout := range []string{time.RFC3339, time.DateOnly} {
		if t, err := time.Parse(layout, text); err == nil {
			return t, nil
		}
	}
	return time.Time{}, Usagef("--since %s: expected a duration such as 1h or 2d, or a time such as 2026-01-31T12:00:00Z", text)
}
