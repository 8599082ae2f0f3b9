package childcmd

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/internal/actors/keytext"
)

// keyFlag names the flag that takes the place of CHILD.
const keyFlag = "key"

// acceptKey lets commands whose arguments begin with SUP CHILD take the text of a key in place of CHILD.
func acceptKey(cmds ...*cobra.Command) {
	for _, cmd := range cmds {
		text := cmd.Flags().String(keyFlag, "", "the `text` of an entity's key, in place of CHILD")
		check, run := cmd.Args, cmd.RunE
		withID := func(args []string) []string {
			if !cmd.Flags().Changed(keyFlag) || len(args) == 0 {
				return args
			}
			return slices.Insert(slices.Clone(args), 1, string(keytext.ID(*text)))
		}
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed(keyFlag) && (*text == "" || !keytext.ID(*text).Valid()) {
				return session.Usagef("--key has %d bytes; it needs 1 to %d", len(*text), keytext.MaxBytes)
			}
			return check(cmd, withID(args))
		}
		cmd.RunE = func(cmd *cobra.Command, args []string) error { return run(cmd, withID(args)) }
	}
}
