package yamlfile

import (
	"encoding/json"
	"regexp"
	"strings"
)

// escapes matches an escaped backslash or a UTF-16 surrogate pair.
var escapes = regexp.MustCompile(`\\\\|\\u[dD][89abAB][[:xdigit:]]{2}\\u[dD][c-fC-F][[:xdigit:]]{2}`)

func decodeSurrogates(escape string) string {
	var text string
	if escape == `\\` || json.Unmarshal([]byte(`"`+escape+`"`), &text) != nil {
		return escape
	}
	return text
}

// normalize rewrites spellings that released versions accepted and the parser does not: {port:80},
// [cat, -], "text"#comment, JSON surrogate pairs and %YAML 1.2. Line numbers are preserved. It also
// estimates the number of values. Users' existing manifests and config files need it.
func normalize(src string) (normal string, values int) {
	var out strings.Builder
	copied := 0
	replace := func(from, to int, text string) {
		out.WriteString(src[copied:from])
		out.WriteString(text)
		copied = to
	}
	var open []byte // the brackets around i
	begins := true  // a key or value may begin at i
	inKey := false  // i is in an unquoted key of a flow mapping
	closed := -1    // index of the last closing quote or bracket
	for i := 0; i < len(src); i++ {
		in, next := byte(0), byte('\n')
		if len(open) > 0 {
			in = open[len(open)-1]
		}
		if i+1 < len(src) {
			next = src[i+1]
		}
		switch c := src[i]; {
		case (begins || closed == i-1) && (c == '"' || c == '\''):
			closed = endOfQuote(src, i)
			if text := src[i:closed]; c == '"' && strings.Contains(text, `\u`) {
				replace(i, closed, escapes.ReplaceAllStringFunc(text, decodeSurrogates))
			}
			i, begins, inKey = closed, false, false
		case begins && in == 0 && (c == '|' || c == '>'):
			i = endOfBlock(src, i)
		case begins && c == '&':
			for i+1 < len(src) && !isBlank(src[i+1]) {
				i++
			}
		case c == '#' && (begins || closed == i-1 || isBlank(src[i-1])):
			if i > 0 && !isBlank(src[i-1]) {
				replace(i, i, " ")
			}
			for i+1 < len(src) && src[i+1] != '\n' {
				i++
			}
		case (i == 0 || src[i-1] == '\n') && strings.HasPrefix(src[i:], "%YAML 1.2"):
			replace(i+8, i+9, "1")
		case (c == '[' || c == '{') && (begins || in != 0):
			open, begins, inKey = append(open, c), true, c == '{'
			values++
		case (c == ']' || c == '}') && in != 0:
			open, begins, inKey, closed = open[:len(open)-1], false, false, i
		case c == ',' && in != 0:
			begins, inKey = true, in == '{'
			values++
		case c == ':' && (isBlank(next) || inKey || closed == i-1):
			if inKey && !isBlank(next) {
				replace(i, i+1, ": ")
			}
			begins, inKey = true, false
			if in == 0 {
				values++
			}
		case c == '-' && begins && in != 0 && (next == ',' || next == ']' || next == '}'):
			replace(i, i+1, `"-"`)
		case (c == '-' || c == '?') && begins && isBlank(next):
			values++
		case (i == 0 || src[i-1] == '\n') && strings.HasPrefix(src[i:], "---"):
			i += 2
			values++
		case c == '\n':
			begins = true
		case !isBlank(c):
			begins = false
		}
	}
	if copied == 0 {
		return src, values
	}
	return out.String() + src[copied:], values
}

// endOfQuote returns the index of the quote that closes the one at i, or the last index of src.
func endOfQuote(src string, i int) int {
	quote := src[i]
	for i++; i < len(src) && src[i] != quote; i++ {
		if src[i] == '\\' && quote == '"' {
			i++
		}
	}
	return min(i, len(src)-1)
}

// endOfBlock returns the last index of the block scalar whose header (| or >) is at i.
func endOfBlock(src string, i int) int {
	indent := func(line string) int { return len(line) - len(strings.TrimLeft(line, " ")) }
	own, first := indent(src[strings.LastIndexByte(src[:i], '\n')+1:]), 0
	header, _, _ := strings.Cut(src[i:], "\n")
	end := i + len(header)
	for rest := end + 1; rest < len(src); {
		line, _, _ := strings.Cut(src[rest:], "\n")
		if strings.TrimSpace(line) != "" {
			if first == 0 {
				first = max(indent(line), own+1)
			}
			if indent(line) < first {
				break
			}
		}
		end = rest + len(line)
		rest = end + 1
	}
	return min(end, len(src)) - 1
}

func isBlank(c byte) bool { return c == ' ' || c == '\t' || c == '\n' || c == '\r' }
