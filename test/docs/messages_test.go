package docs

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/supnode/supnode/cli"
)

var (
	// advisedCommand matches a command in backquotes, or after a word that introduces advice.
	advisedCommand = regexp.MustCompile("(?:`|(?:[Rr]un|[Ss]ee|[Uu]se|with|run:) )supnode ([a-z][^`;,:\n]*)")
	// advisedFlag matches a flag that a sentence tells the user to pass.
	advisedFlag = regexp.MustCompile("\\b(?:[Aa]dd|[Pp]ass|[Uu]se|with|without|or|needs|set|remove|omit) `?--([a-z][a-z-]*[a-z])")
	commandWord = regexp.MustCompile(`^[a-z][a-z-]*$`)
)

// foreignFlags belong to the user's daemon and to zstd.
var foreignFlags = []string{"no-daemon", "long"}

// isRenamedForDisplay reports whether request.RenameCommands corrects a command that Apply stores.
func isRenamedForDisplay(file, command string) bool {
	isStored := strings.HasPrefix(file, "../../fsm/") || strings.HasSuffix(file, "/request/advice.go")
	return isStored && regexp.MustCompile(`^(sup history |sup stop$|children stop |servers remove )`).MatchString(command)
}

// Every command and flag that a message names exists, and has the name that help shows.
func TestMessagesAdviseCommandsThatHelpShows(t *testing.T) {
	t.Parallel()
	root := cli.Program{Name: "supnode"}.Command(cli.IO{})
	flags, checked := visibleFlags(root), 0
	for at, text := range messages(t) {
		for _, m := range advisedCommand.FindAllStringSubmatch(text, -1) {
			if isRenamedForDisplay(at.Filename, m[1]) || strings.HasPrefix(m[1], "as ") { // "run supnode as root"
				continue
			}
			if err := checkAdvice(root, strings.Fields(m[1])); err != nil {
				t.Errorf("%s: supnode %s: %v", at, m[1], err)
			}
			checked++
		}
		for _, m := range advisedFlag.FindAllStringSubmatch(text, -1) {
			if !slices.Contains(flags, m[1]) && !slices.Contains(foreignFlags, m[1]) {
				t.Errorf("%s: no command has the flag --%s: %s", at, m[1], text)
			}
		}
	}
	if checked < 100 {
		t.Errorf("found only %d commands", checked)
	}
}

func checkAdvice(cmd *cobra.Command, words []string) error {
	for len(words) > 0 && cmd.HasSubCommands() && commandWord.MatchString(words[0]) {
		i := slices.IndexFunc(cmd.Commands(), func(sub *cobra.Command) bool { return sub.Name() == words[0] && !sub.Hidden })
		if i < 0 {
			return fmt.Errorf("the help of %s does not list %s", cmd.CommandPath(), words[0])
		}
		cmd, words = cmd.Commands()[i], words[1:]
	}
	for _, word := range words {
		name, isFlag := strings.CutPrefix(word, "--")
		name, _, _ = strings.Cut(name, "=")
		if word == "--" || cmd.HasSubCommands() { // a variable names the subcommand
			break
		}
		if isFlag && commandWord.MatchString(name) && name != "help" && cmd.Flag(name) == nil {
			return fmt.Errorf("%s has no flag --%s", cmd.CommandPath(), name)
		}
	}
	return nil
}

func visibleFlags(cmd *cobra.Command) (names []string) {
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})
	for _, sub := range cmd.Commands() {
		names = append(names, visibleFlags(sub)...)
	}
	return names
}

// messages returns the string constants of the product by position. Those that are concatenated count as one.
func messages(t *testing.T) map[token.Position]string {
	found, files := map[token.Position]string{}, token.NewFileSet()
	err := filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{".git", "test", "bench", "testdata"}, d.Name()):
			return fs.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		ast.Inspect(file, func(n ast.Node) bool {
			text, isText := constantText(n)
			if isText {
				found[files.Position(n.Pos())] = text
			}
			return !isText
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func constantText(n ast.Node) (string, bool) {
	switch n := n.(type) {
	case *ast.BasicLit:
		text, err := strconv.Unquote(n.Value)
		return text, err == nil
	case *ast.BinaryExpr:
		left, leftOK := constantText(n.X)
		right, rightOK := constantText(n.Y)
		return left + right, leftOK && rightOK
	}
	return "", false
}
