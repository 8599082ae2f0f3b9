package cli

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/test/expect"
)

// docs/reference/commands.md is generated from the commands' help.
func TestCommandReferenceIsCurrent(t *testing.T) {
	t.Parallel()
	client := &cobra.Command{}
	new(session.Session).AddClientFlags(client)
	clientFlags, _ := describeFlags(client, nil)

	var b strings.Builder
	b.WriteString("# Commands and flags\n\nThis page is generated from the program. `supnode COMMAND --help` adds " +
		"explanations and examples, and\n[Command line](cli.md) covers contexts, output and exit statuses. A flag " +
		"that several commands share is described at the first.\n\nEvery command that contacts a cluster has these flags:\n\n")
	for _, f := range clientFlags {
		fmt.Fprintf(&b, "- %s: %s\n", f.name, f.usage)
	}
	b.WriteString("\n## Commands\n\n")
	firstUse := map[flagText]string{}
	for _, cmd := range leafCommands(Program{Name: "supnode"}.Command(IO{})) {
		fmt.Fprintf(&b, "- **`%s`**: %s.", strings.TrimPrefix(strings.TrimSuffix(cmd.UseLine(), " [flags]"), "supnode "), cmd.Short)
		flags, hasFields := describeFlags(cmd, clientFlags)
		if hasFields {
			b.WriteString(" Each field of a child is also a flag, such as `--ready-http` for `ready.http`.")
		}
		b.WriteString("\n")
		shared := map[string][]string{}
		for _, f := range flags {
			if first := firstUse[f]; first != "" {
				shared[first] = append(shared[first], f.name)
				continue
			}
			firstUse[f] = strings.TrimPrefix(cmd.CommandPath(), "supnode ")
			fmt.Fprintf(&b, "  - %s: %s\n", f.name, f.usage)
		}
		for _, first := range slices.Sorted(maps.Keys(shared)) {
			fmt.Fprintf(&b, "  - %s: see `%s`\n", strings.Join(shared[first], ", "), first)
		}
	}
	expect.File(t, filepath.Join("..", "docs", "reference", "commands.md"), b.String())
}

func leafCommands(cmd *cobra.Command) (all []*cobra.Command) {
	if !cmd.HasAvailableSubCommands() {
		return []*cobra.Command{cmd}
	}
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() && sub.Name() != "completion" {
			all = append(all, leafCommands(sub)...)
		}
	}
	return all
}

// isFieldFlag reports whether a flag is derived from a field of a child.
func isFieldFlag(f *pflag.Flag) bool {
	return strings.HasSuffix(fmt.Sprintf("%T", f.Value), ".fieldFlag")
}

type flagText struct{ name, usage string }

// describeFlags describes a command's flags, except those in omit and those for the fields of a child.
func describeFlags(cmd *cobra.Command, omit []flagText) (all []flagText, hasFields bool) {
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		kind, usage := pflag.UnquoteUsage(f)
		name := strings.TrimSpace("--" + f.Name + " " + kind)
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", " + name
		}
		if !strings.Contains("|0|0s|false|[]||", "|"+f.DefValue+"|") {
			usage += " (default `" + f.DefValue + "`)"
		}
		isField := isFieldFlag(f)
		hasFields = hasFields || isField
		if text := (flagText{"`" + name + "`", usage}); !isField && !f.Hidden && !slices.Contains(omit, text) {
			all = append(all, text)
		}
	})
	return all, hasFields
}

// A flag for a new field of a child needs an entry in flagGroups.
func TestFlagsOfRunAreGrouped(t *testing.T) {
	t.Parallel()
	run := subcommand(Program{}.Command(IO{}), "run")
	run.Flags().VisitAll(func(f *pflag.Flag) {
		if isFieldFlag(f) && flagGroup(f.Name) == "Flags" {
			t.Errorf("--%s is in no group", f.Name)
		}
	})
	if _, probes, _ := strings.Cut(run.UsageString(), "\nHealth checks:\n"); !strings.Contains(probes, "--ready-http") {
		t.Errorf("the help has no groups:\n%s", run.UsageString())
	}
}

func TestHelpShowsOneNameForEachTask(t *testing.T) {
	t.Parallel()
	root, seen := Program{}.Command(IO{}), map[string]string{}
	for _, cmd := range leafCommands(root) {
		if other := seen[cmd.Short]; other != "" && cmd.Parent().Name() != "names" { // those address a child by its name
			t.Errorf("%s repeats %s", cmd.CommandPath(), other)
		}
		seen[cmd.Short] = cmd.CommandPath()
		if slices.Contains(strings.Fields("remove delete purge terminate revoke"), cmd.Name()) || strings.Contains(cmd.UsageString(), "Aliases:") {
			t.Errorf("%s shows an alias, or should be called rm", cmd.CommandPath())
		}
	}
	for _, former := range []string{"nodes remove", "servers remove", "names delete", "token revoke", "children checkpoint delete", "children alarms cancel"} {
		if cmd := subcommand(root, former); cmd == nil || cmd.Name() != "rm" {
			t.Errorf("%s no longer works", former)
		}
	}
}
