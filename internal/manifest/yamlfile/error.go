package yamlfile

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Error is an error at a position in a file. Line and Column count from 1.
type Error struct {
	File         string
	Line, Column int
	Message      string
	Field        string // path of the invalid value; empty for the whole file
	Excerpt      string // the line with a caret below the column; empty for an empty file
}

func (e *Error) Error() string {
	s := fmt.Sprintf("%s:%d:%d: %s", e.File, e.Line, e.Column, e.Message)
	if e.Excerpt != "" {
		s += "\n" + e.Excerpt
	}
	return s
}

// Errors lists the errors of a file in source order.
type Errors []*Error

func (e Errors) Error() string {
	lines := make([]string, len(e))
	for i, one := range e {
		lines[i] = one.Error()
	}
	return strings.Join(lines, "\n")
}

// maxExcerpt bounds the width of an excerpt's line, in characters.
const maxExcerpt = 120

// lineAt returns a line of src, counting from 1.
func lineAt(src string, line int) string {
	for text := range strings.Lines(src) {
		line--
		if line == 0 {
			return strings.TrimRight(text, "\r\n")
		}
	}
	return ""
}

// excerpt returns a line of src with a caret below column. Control characters become U+FFFD.
func excerpt(src string, line, column int) string {
	whole := lineAt(src, line)
	if strings.TrimSpace(whole) == "" {
		return ""
	}
	for ; column > maxExcerpt && len(whole) > maxExcerpt; column-- { // minified JSON is one long line
		_, n := utf8.DecodeRuneInString(whole)
		whole = whole[n:]
	}
	text := []rune(whole[:min(len(whole), 2*maxExcerpt*utf8.UTFMax)])
	column = min(max(column, 1), len(text)+1)
	if len(text) > maxExcerpt {
		from := max(0, min(column-1-maxExcerpt/2, len(text)-maxExcerpt))
		text, column = text[from:from+maxExcerpt], column-from
	}
	for i, r := range text {
		if unicode.IsControl(r) && r != '\t' {
			text[i] = utf8.RuneError
		}
	}
	number := fmt.Sprintf("%5d", line)
	pad := make([]rune, 0, column)
	for _, r := range text[:min(column-1, len(text))] {
		if r != '\t' {
			r = ' '
		}
		pad = append(pad, r)
	}
	return fmt.Sprintf("%s | %s\n%s | %s^", number, string(text), strings.Repeat(" ", utf8.RuneCountInString(number)), string(pad))
}
