package cli

import (
	"strings"
	"sync"

	"github.com/spf13/cobra"
)

// Cobra's template functions are global, and commands may be built concurrently.
var addTemplateFuncs sync.Once

// useTemplates makes root print its usage and version with Cobra's templates, so that a program can
// replace them. Only Program.Command may reach this function: templates call methods by reflection, which
// makes the linker keep every exported method of the program.
func useTemplates(root *cobra.Command) {
	addTemplateFuncs.Do(func() {
		cobra.AddTemplateFunc("supnodeFlagUsages", flagUsages)
		cobra.AddTemplateFunc("supnodeFlagTable", flagTable)
	})
	root.SetUsageTemplate(strings.NewReplacer(
		"{{if .Runnable}}\n  {{.UseLine}}", "{{if not .HasAvailableSubCommands}}\n  {{.UseLine}}", // a group requires a subcommand
		".LocalFlags.FlagUsages", "supnodeFlagUsages .LocalFlags",
		".InheritedFlags.FlagUsages", "supnodeFlagTable .InheritedFlags",
		"gt (len .Aliases) 0", "false",
	).Replace(root.UsageTemplate()))
	root.Version = versionLine()
	root.SetVersionTemplate("{{.Version}}\n")
}

// avoidTemplates gives root the same output as useTemplates, in a smaller program.
func avoidTemplates(root *cobra.Command) {
	root.SetUsageFunc(printUsage)
	showVersion := root.Flags().BoolP("version", "v", false, "version for "+root.Name())
	showHelp := root.RunE
	root.RunE = func(cmd *cobra.Command, args []string) error {
		if !*showVersion {
			return showHelp(cmd, args)
		}
		cmd.Println(versionLine())
		return nil
	}
}
