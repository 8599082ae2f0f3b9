package reference

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Commands returns the reference of the commands below root.
func Commands(root *cobra.Command) string {
	var b strings.Builder
	b.WriteString("# Commands and flags\n\nThis page is generated from the program. `supnode COMMAND --help` adds " +
		"explanations and examples, and\n[Command line](cli.md) covers contexts, output and exit statuses. A flag " +
		"that several commands share is described at the first.\n\nEvery command that contacts a cluster has these flags:\n\n")
	commands := LeafCommands(root)
	clientFlags := commonFlags(commands)
	for _, f := range clientFlags {
		fmt.Fprintf(&b, "- %s: %s\n", f.name, f.usage)
	}
	b.WriteString("\n## Commands\n\n")
	firstUse := map[flagText]string{}
	for _, cmd := range commands {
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
	return b.String()
}

// commonFlags returns the flags that most commands have.
func commonFlags(commands []*cobra.Command) (common []flagText) {
	uses := map[flagText]int{}
	for _, cmd := range commands {
		flags, _ := describeFlags(cmd, nil)
		for _, f := range flags {
			uses[f]++
			if uses[f] == len(commands)/2 {
				common = append(common, f)
			}
		}
	}
	return common
}

// LeafCommands returns the visible commands that have no subcommands.
func LeafCommands(cmd *cobra.Command) (all []*cobra.Command) {
	if !cmd.HasAvailableSubCommands() {
		return []*cobra.Command{cmd}
	}
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() && sub.Name() != "completion" {
			all = append(all, LeafCommands(sub)...)
		}
	}
	return all
}

// IsFieldFlag reports whether a flag is derived from a field of a child.
func IsFieldFlag(f *pflag.Flag) bool {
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
		isField := IsFieldFlag(f)
		hasFields = hasFields || isField
		if text := (flagText{"`" + name + "`", usage}); !isField && !f.Hidden && !slices.Contains(omit, text) {
			all = append(all, text)
		}
	})
	return all, hasFields
}
