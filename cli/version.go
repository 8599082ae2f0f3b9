package cli

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/session"
)

// Version is set by the linker in release builds. If empty, the module's build info is used.
var Version = ""

// build returns supnode's version, even in a program that embeds it.
func build() string {
	if Version != "" {
		return Version
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		return versionIn(info)
	}
	return "devel"
}

// module is the path of supnode's own module.
const module = "github.com/supnode/supnode"

func versionIn(info *debug.BuildInfo) string {
	for _, m := range append([]*debug.Module{&info.Main}, info.Deps...) {
		if m.Path != module {
			continue
		}
		if m.Replace != nil { // a directory replacement has no version
			m = m.Replace
		}
		if m.Version != "" && m.Version != "(devel)" {
			return m.Version
		}
	}
	return "devel"
}

func (c *command) version() *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Print the version", Args: session.Takes(),
		RunE: func(*cobra.Command, []string) error {
			_, err := fmt.Fprintln(c.Out, versionLine())
			return err
		},
	}
}

func versionLine() string {
	return fmt.Sprintf("supnode %s (%s, %s/%s)", build(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
