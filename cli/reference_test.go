package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/supnode/supnode/test/docs/reference"
)

func TestCommandReferenceDescribesSharedFlagsOnce(t *testing.T) {
	t.Parallel()
	page := reference.Commands(Program{Name: "supnode"}.Command(IO{}))
	for _, want := range []string{"\n- `--addr ", "\n- **`apply ", "\n- **`volumes restore ", "Each field of a child is also a flag"} {
		if n := strings.Count(page, want); n == 0 {
			t.Errorf("the reference lacks %q", want)
		}
	}
	if n := strings.Count(page, "`--ca-cert "); n > 2 { // context add describes its own
		t.Errorf("the reference lists --ca-cert %d times", n)
	}
}

// A flag for a new field of a child needs an entry in flagGroups.
func TestFlagsOfRunAreGrouped(t *testing.T) {
	t.Parallel()
	run := subcommand(Program{}.Command(IO{}), "run")
	run.Flags().VisitAll(func(f *pflag.Flag) {
		if reference.IsFieldFlag(f) && flagGroup(f.Name) == "Flags" {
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
	for _, cmd := range reference.LeafCommands(root) {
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
