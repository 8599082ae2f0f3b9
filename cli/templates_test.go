package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// executeExtended runs the command of Program.Command after a program has changed it.
func executeExtended(t *testing.T, args string, extend func(root *cobra.Command)) string {
	t.Helper()
	var out strings.Builder
	root := Program{}.Command(IO{In: strings.NewReader(""), Out: &out, Err: &out})
	extend(root)
	root.SetArgs(strings.Fields(args))
	if err := root.Root().Execute(); err != nil {
		t.Fatalf("%s: %v", args, err)
	}
	return out.String()
}

func TestProgramsCanExtendTheCommand(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		args, want string
		extend     func(root *cobra.Command)
	}{
		{"-v version", versionLine() + "\n", func(root *cobra.Command) { root.PersistentFlags().BoolP("verbose", "v", false, "") }},
		{"--version", "1.2.3\n", func(root *cobra.Command) { root.Version = "1.2.3" }},
		{"--version", "shop\n", func(root *cobra.Command) { root.SetVersionTemplate("shop\n") }},
		{"--version", versionLine() + "\n", func(root *cobra.Command) { root.RunE = func(*cobra.Command, []string) error { return nil } }},
		{"version --help", "Print the version\n\nown usage", func(root *cobra.Command) { root.SetUsageTemplate("own usage") }},
	} {
		if got := executeExtended(t, c.args, c.extend); got != c.want {
			t.Errorf("%s: got %q, want %q", c.args, got, c.want)
		}
	}
}

func TestRunPrintsTheSameAsTheTemplates(t *testing.T) {
	t.Parallel()
	for _, args := range []string{"--help", "-v", "run --help", "sup --help", "rm --help"} {
		var out strings.Builder
		new(Program).Run(t.Context(), strings.Fields(args), IO{In: strings.NewReader(""), Out: &out, Err: &out})
		if want := executeExtended(t, args, func(*cobra.Command) {}); out.String() != want {
			t.Errorf("%s: Run prints\n%s\nand Command prints\n%s", args, &out, want)
		}
	}
}

func TestHelpShowsBooleanFlagsWithoutValues(t *testing.T) {
	t.Parallel()
	help := executeExtended(t, "rm --help", func(root *cobra.Command) { root.PersistentFlags().Bool("verbose", false, "log more") })
	if !strings.Contains(help, "--force  ") || !strings.Contains(help, "--verbose  ") || strings.Contains(help, "true|false") {
		t.Errorf("got:\n%s", help)
	}
}
