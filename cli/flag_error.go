package cli

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/supnode/supnode/cli/internal/session"
)

// flagError turns a flag parsing error into a usage error.
func flagError(cmd *cobra.Command, err error) error {
	var bad *pflag.InvalidValueError
	if !errors.As(err, &bad) {
		unknown, _ := errors.AsType[*pflag.NotExistError](err)
		switch words := cmd.Flags().Args(); {
		// probably meant for the child's command
		case len(words) > 1 && (cmd.Name() == "run" || cmd.Name() == "exec" ||
			cmd.Flags().Lookup("id") != nil && cmd.Flags().Changed("id")):
			return session.Usagef("%w; put -- before %s to pass the remaining flags to the command", err, words[1])
		case (cmd.Name() == "apply" || cmd.Name() == "validate") && unknown != nil && unknown.GetSpecifiedShortnames() == "f":
			return session.Usagef("pass files without -f; usage: %s", cmd.UseLine())
		}
		return session.Usagef("%w; see %s --help", err, cmd.CommandPath())
	}
	want := bad.Unwrap().Error()
	switch kind := bad.GetFlag().Value.Type(); {
	case (kind == "int" || kind == "uint64") && strings.Trim(bad.GetValue(), "0123456789") == "" && bad.GetValue() != "":
		want = "a smaller number"
	case kind == "int":
		want = "an integer"
	case kind == "uint64":
		want = "a non-negative integer"
	case kind == "duration":
		want = "a duration, such as 500ms or 10s"
		if days, ok := strings.CutSuffix(bad.GetValue(), "d"); ok {
			if n, err := strconv.ParseFloat(days, 64); err == nil && n > 0 {
				want = fmt.Sprintf("a duration in h, m, s or ms; use %.10gh", 24*n)
			}
		}
	case kind == "bool":
		want = "true or false"
	}
	return session.Usagef("--%s %s: expected %s", bad.GetFlag().Name, bad.GetValue(), want)
}
