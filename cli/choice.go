package cli

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// choice is a flag that has one of a few values.
type choice struct {
	value *string
	of    []string
}

// choose adds an enum flag with shell completion; short may be empty.
func choose(cmd *cobra.Command, into *string, name, short, usage string, of ...string) {
	cmd.Flags().VarP(choice{into, of}, name, short, usage)
	_ = cmd.RegisterFlagCompletionFunc(name, cobra.FixedCompletions(of, cobra.ShellCompDirectiveNoFileComp))
}

func (c choice) String() string { return *c.value }
func (c choice) Type() string   { return "string" }

func (c choice) Set(s string) error {
	if !slices.Contains(c.of, s) {
		return errors.New(oneOf(c.of))
	}
	*c.value = s
	return nil
}

// oneOf formats alternatives as "a, b or c".
func oneOf(words []string) string {
	last := len(words) - 1
	return strings.Join(words[:last], ", ") + " or " + words[last]
}

// flagError turns a flag parsing error into a usage error.
func flagError(cmd *cobra.Command, err error) error {
	var bad *pflag.InvalidValueError
	if !errors.As(err, &bad) {
		unknown, _ := errors.AsType[*pflag.NotExistError](err)
		switch words := cmd.Flags().Args(); {
		case len(words) > 1 && (cmd.Name() == "run" || cmd.Name() == "exec" || cmd.Flags().Lookup("id") != nil && cmd.Flags().Changed("id")): // probably meant for the child's command
			return usagef("%w; put -- before %s to pass the remaining flags to the command", err, words[1])
		case (cmd.Name() == "apply" || cmd.Name() == "validate") && unknown != nil && unknown.GetSpecifiedShortnames() == "f":
			return usagef("pass files without -f; usage: %s", cmd.UseLine())
		}
		return usagef("%w; see %s --help", err, cmd.CommandPath())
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
	return usagef("--%s %s: expected %s", bad.GetFlag().Name, bad.GetValue(), want)
}

// within returns a usage error if a flag's value is out of range.
func within(flag string, n, least, most int) error {
	if n < least || n > most {
		return usagef("--%s %d: must be between %d and %d", flag, n, least, most)
	}
	return nil
}
