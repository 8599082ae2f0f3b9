package yamlfile

import (
	"encoding/json"
	"slices"
)

// withoutComments replaces the comments and trailing commas of a JSON file with spaces, preserving
// positions. Other input is unchanged, because // is text in YAML.
func withoutComments(src string) string {
	text := []byte(src)
	commas := []int{} // positions of the commas that no value has followed yet
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			commas = commas[:0]
			for i++; i < len(text) && text[i] != '"'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
		case c == '/' && i+1 < len(text) && (text[i+1] == '/' || text[i+1] == '*'):
			i = blankComment(text, i)
		case c == ',':
			commas = append(commas[:0], i)
		case c == '}' || c == ']':
			for _, at := range commas {
				text[at] = ' '
			}
			commas = commas[:0]
		case c != ' ' && c != '\t' && c != '\n' && c != '\r':
			commas = commas[:0]
		}
	}
	if slices.Equal(text, []byte(src)) || !json.Valid(text) {
		return src
	}
	return string(text)
}

// blankComment blanks the comment that begins at i and returns its end.
func blankComment(text []byte, i int) int {
	lines := text[i+1] == '*'
	text[i], text[i+1] = ' ', ' '
	for i += 2; i < len(text); i++ {
		switch {
		case lines && text[i] == '*' && i+1 < len(text) && text[i+1] == '/':
			text[i], text[i+1] = ' ', ' '
			return i + 1
		case text[i] == '\n' && !lines:
			return i
		case text[i] != '\n':
			text[i] = ' '
		}
	}
	return i
}
