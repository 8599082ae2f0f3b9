package request

import (
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// formerCommands are named in refusals that Apply stores, and whose text therefore cannot change.
var formerCommands = strings.NewReplacer(
	"`supnode sup history ", "`supnode history ",
	"`supnode sup stop`", "`supnode stop`",
	"`supnode children stop ", "`supnode stop ",
	"`supnode servers remove ", "`supnode servers rm ",
)

// RenameCommands makes a refusal advise the commands that help lists. It returns any other error unchanged.
func RenameCommands(err error) error {
	p, ok := err.(*sup.Problem)
	if !ok || formerCommands.Replace(p.Detail) == p.Detail {
		return err
	}
	renamed := *p
	renamed.Detail = formerCommands.Replace(p.Detail)
	return &renamed
}
