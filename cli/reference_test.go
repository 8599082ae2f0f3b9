package cli

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/supnode/supnode/test/expect"
)

// docs/reference/commands.md is generated from the commands' help.
func TestCommandReferenceIsCurrent(t *testing.T) {
	t.Parallel()
	var b strings.Builder
	b.WriteString("# Commands and flags\n\nThis page is generated from the program. `supnode COMMAND --help` adds " +
		"explanations and examples, and\n[Command line](cli.md) covers contexts, output and exit statuses.\n\n" +
		"Every command that contacts a cluster has these flags:\n\n")
	client := &cobra.Command{}
	new(command).addClientFlags(client)
	writeFlags(&b, client.Flags(), func(*pflag.Flag) bool { return false })
	isClientFlag := func(f *pflag.Flag) bool {
		same := client.Flags().Lookup(f.Name)
		return same != nil && same.Usage == f.Usage
	}
	var describe func(*cobra.Command)
	describe = func(cmd *cobra.Command) {
		for _, sub := range cmd.Commands() {
			if !sub.IsAvailableCommand() || sub.Name() == "completion" {
				continue
			}
			if sub.HasAvailableSubCommands() {
				describe(sub)
				continue
			}
			fmt.Fprintf(&b, "\n## %s\n\n`%s`: %s.\n", sub.CommandPath(), strings.TrimSuffix(sub.UseLine(), " [flags]"), sub.Short)
			hasFields := false
			var table strings.Builder
			writeFlags(&table, sub.LocalFlags(), func(f *pflag.Flag) bool {
				_, isField := f.Value.(*fieldFlag)
				hasFields = hasFields || isField
				return isField || f.Hidden || isClientFlag(f)
			})
			if hasFields {
				b.WriteString("Each field of a child is also a flag, such as `--ready-http` for `ready.http`.\n")
			}
			if table.Len() > 0 {
				b.WriteString("\n" + table.String())
			}
		}
	}
	describe(Program{Name: "supnode"}.Command(IO{}))
	expect.File(t, filepath.Join("..", "docs", "reference", "commands.md"), b.String())
}

// writeFlags writes a table of flags, or nothing if all are omitted.
func writeFlags(b *strings.Builder, flags *pflag.FlagSet, omit func(*pflag.Flag) bool) {
	header := "| Flag | Default | Description |\n|---|---|---|\n"
	flags.VisitAll(func(f *pflag.Flag) {
		if omit(f) {
			return
		}
		kind, usage := pflag.UnquoteUsage(f)
		name, value := strings.TrimSpace("--"+f.Name+" "+kind), "`"+f.DefValue+"`"
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", " + name
		}
		if strings.Contains("|0|0s|false|[]||", "|"+f.DefValue+"|") {
			value = ""
		}
		fmt.Fprintf(b, "%s| `%s` | %s | %s |\n", header, name, value, strings.ReplaceAll(usage, "|", `\|`))
		header = ""
	})
}

// A flag for a new field of a child needs an entry in flagGroups.
func TestFlagsOfRunAreGrouped(t *testing.T) {
	t.Parallel()
	run := subcommand(Program{}.Command(IO{}), "run")
	run.Flags().VisitAll(func(f *pflag.Flag) {
		if _, isField := f.Value.(*fieldFlag); isField && flagGroup(f.Name) == "Flags" {
			t.Errorf("--%s is in no group", f.Name)
		}
	})
	if _, probes, _ := strings.Cut(run.UsageString(), "\nHealth checks:\n"); !strings.Contains(probes, "--ready-http") {
		t.Errorf("the help has no groups:\n%s", run.UsageString())
	}
}
