// Package envfile reads .env files, for env_file, env_secret and supnode secrets import.
package envfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/supnode/supnode/internal/textutil/textfile"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// MaxSize limits the bytes in an env_file. It is close to the kernel's environment limit.
const MaxSize = 1 << 20

// Read returns the NAME=VALUE entries of a file in order. The content is secret, so errors
// and warnings give only line numbers.
func Read(path string, warn func(line int, problem string)) ([]string, error) {
	text, err := readRegular(path, MaxSize)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil, fmt.Errorf("env_file %s does not exist on this node; create it, or pin the child to a node that has it", path)
	case errors.Is(err, os.ErrPermission):
		return nil, fmt.Errorf("env_file %s cannot be read by supnode's user; change its owner or its mode", path)
	case err != nil:
		return nil, fmt.Errorf("env_file %s: %w", path, err)
	}
	env, err := Parse(text, warn)
	if err != nil {
		return nil, fmt.Errorf("env_file %s, %w", path, err)
	}
	return env, nil
}

// readRegular reads a regular file of limited size. It does not block on a FIFO.
func readRegular(path string, most int64) ([]byte, error) {
	file, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, errors.Unwrap(err) // without the path, which the caller names
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, errors.New("this is not a regular file")
	}
	text, err := io.ReadAll(io.LimitReader(file, most+1))
	if err != nil {
		return nil, err
	}
	if int64(len(text)) > most {
		return nil, fmt.Errorf("it is larger than %d bytes", most)
	}
	return text, nil
}

// Parse parses the format described in docs/guides/exec.md. It calls warn for entries that systemd,
// Docker or a shell would read differently.
func Parse(text []byte, warn func(line int, problem string)) ([]string, error) {
	return parse(text, syntax{isName: isEnvName}, warn)
}

// ErrNotUTF8 is wrapped by the error of ParseUTF8.
var ErrNotUTF8 = errors.New(textfile.NotUTF8)

// ParseUTF8 is Parse for variables that are sent as JSON, which cannot carry other bytes.
func ParseUTF8(text []byte, warn func(line int, problem string)) ([]string, error) {
	return parse(text, syntax{isName: isEnvName, onlyUTF8: true}, warn)
}

// syntax holds the rules in which the kinds of files differ.
type syntax struct {
	isName   func(string) bool
	onlyUTF8 bool
}

func parse(text []byte, rules syntax, warn func(line int, problem string)) (env []string, err error) {
	clean, err := textfile.Decode(text) // a value may be binary
	if err != nil {
		return nil, err
	}
	p := parser{rest: clean, line: 1, isName: rules.isName}
	for warnings := 0; len(p.rest) > 0; {
		at := p.line
		p.warning = ""
		entry, why := p.entry()
		if why != "" {
			return nil, fmt.Errorf("line %d: %s", at, why)
		}
		if rules.onlyUTF8 && !utf8.ValidString(entry) {
			return nil, fmt.Errorf("line %d: %w", at, ErrNotUTF8)
		}
		if p.warning != "" && warnings < maxEnvWarnings {
			warnings++
			warn(at, p.warning)
		}
		if entry != "" {
			env = append(env, entry)
		}
	}
	return env, nil
}

// blank is the white space trimmed from values.
const blank = " \t\v\f\r"

// parser is the unparsed remainder of an environment file.
type parser struct {
	rest    []byte
	isName  func(string) bool
	line    int    // number of the next line
	warning string // about the current entry
}

// entry parses the next entry, which is empty for a comment or a blank line. why describes a syntax
// error.
func (p *parser) entry() (entry, why string) {
	line := bytes.TrimLeft(p.take(lineEnd(p.rest)), blank)
	if len(line) == 0 || line[0] == '#' || line[0] == ';' {
		return "", ""
	}
	before, value, found := bytes.Cut(line, []byte("="))
	name := string(bytes.TrimRight(before, blank))
	if word, rest, ok := strings.Cut(strings.ReplaceAll(name, "\t", " "), " "); ok && word == "export" { // shell syntax
		name = strings.TrimLeft(rest, blank)
	}
	switch {
	case !found:
		return "", "missing =; write NAME=VALUE"
	case !p.isName(name):
		return "", "invalid variable name; use letters, digits and _, and do not start with a digit"
	case slices.Contains(sup.ReservedEnv, name):
		return "", name + " is set by supnode; use another name"
	}
	trimmed := bytes.TrimLeft(value, blank)
	if len(trimmed) == 0 || trimmed[0] != '\'' && trimmed[0] != '"' {
		return name + "=" + p.unquoted(value), ""
	}
	text, why := p.quoted(trimmed)
	return name + "=" + text, why
}

// maxEnvWarnings limits the warnings per file.
const maxEnvWarnings = 10

const warnComment = "the text after # is part of the value; put the comment on its own line or quote the value"

const warnExpansion = "variables, commands and ~ are not expanded; use single quotes if the text is meant literally"

var (
	envExpansion        = regexp.MustCompile(`(^|[^\\])\$[A-Za-z_{(]|^~/|^` + "`")
	envComment          = regexp.MustCompile(`(^|\s)#\s|\s#`)
	envNewEntry         = regexp.MustCompile(`^((export )?\w+ *=|[#;\r\n]|$)`)
	envQuotedAssignment = regexp.MustCompile(`^[A-Z_][A-Z0-9_]*=[^=\r\n]`)
)

// unquoted reads an unquoted value, of which line is the first line. A trailing backslash continues
// it, as in systemd, unless the next line stands on its own: Docker's format has no continuations.
func (p *parser) unquoted(line []byte) string {
	var value []byte
	for bytes.HasSuffix(line, []byte(`\`)) && !bytes.HasSuffix(line, []byte(`\\`)) && !envNewEntry.Match(p.rest) {
		value = append(value, line[:len(line)-1]...)
		line = p.take(lineEnd(p.rest))
	}
	value = append(value, line...)
	hasComment := envComment.Match(bytes.TrimRight(value, blank))
	value = bytes.Trim(value, blank)
	switch {
	case hasComment:
		p.warning = warnComment
	case bytes.ContainsRune(value, '\\'):
		p.warning = "backslashes are kept, whereas systemd treats them as escapes; quote the value"
	case envExpansion.Match(value):
		p.warning = warnExpansion
	}
	return string(value)
}

// quoted reads a value in quotes, of which opened is the first line.
func (p *parser) quoted(opened []byte) (value, why string) {
	quote := opened[0]
	var b strings.Builder
	for line := opened[1:]; ; {
		lineBreak := "\n"
		if quote == '"' && envExpansion.Match(line) {
			p.warning = warnExpansion
		}
		for i := 0; i < len(line); i++ {
			switch c := line[i]; {
			case c == quote:
				if rest := bytes.TrimLeft(line[i+1:], blank); len(rest) > 0 && (rest[0] != '#' || len(rest) == len(line[i+1:])) {
					return "", "unexpected text after the closing quote"
				}
				return b.String(), ""
			case c == '\\' && quote == '"' && i+1 < len(line) && strings.IndexByte("\"\\$`", line[i+1]) >= 0:
				i++
				b.WriteByte(line[i])
			case c == '\\' && quote == '"' && i+1 < len(line) && strings.IndexByte("nrt", line[i+1]) >= 0:
				p.warning = `\n, \r and \t are kept, whereas dotenv libraries replace them; write the character itself, or use single quotes`
				b.WriteByte(c)
			case c == '\\' && quote == '"' && i+1 == len(line):
				lineBreak = ""
			default:
				b.WriteByte(c)
			}
		}
		if len(p.rest) == 0 {
			return "", "unterminated quote"
		}
		b.WriteString(lineBreak)
		if envQuotedAssignment.Match(p.rest) {
			p.warning = "the quoted value includes a line that looks like an assignment; a closing quote may be missing"
		}
		line = p.take(lineEnd(p.rest))
	}
}

// take consumes n bytes and returns them without the line ending.
func (p *parser) take(n int) []byte {
	line := p.rest[:n]
	p.rest, p.line = p.rest[n:], p.line+1
	return bytes.TrimSuffix(bytes.TrimSuffix(line, []byte("\n")), []byte("\r"))
}

// lineEnd is where the next line begins.
func lineEnd(text []byte) int {
	if i := bytes.IndexByte(text, '\n'); i >= 0 {
		return i + 1
	}
	return len(text)
}

func isEnvName(name string) bool {
	for i, c := range []byte(name) {
		if c != '_' && (c|0x20 < 'a' || c|0x20 > 'z') && (i == 0 || c < '0' || c > '9') {
			return false
		}
	}
	return name != ""
}
