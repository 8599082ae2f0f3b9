package secret

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

var singleQuoteEscaper = strings.NewReplacer(`\`, `\\`, `'`, `\'`)

// quotedForms returns the text that common encoders write between the quotes of a string. JSON has several forms,
// because Go also escapes HTML, Python all characters beyond ASCII, and PHP those and the slash.
func quotedForms(value string) []string {
	quoted := strconv.Quote(value)
	quoted = quoted[1 : len(quoted)-1]
	goJSON, _ := json.Marshal(value) // a string always encodes
	goJSON = goJSON[1 : len(goJSON)-1]
	pythonJSON := escapeNonASCII(quoted)
	phpJSON := strings.ReplaceAll(pythonJSON, "/", `\/`)
	return []string{quoted, string(goJSON), pythonJSON, phpJSON, singleQuoteEscaper.Replace(value)}
}

// escapeNonASCII replaces the characters beyond ASCII with the escapes of JSON.
func escapeNonASCII(text string) string {
	var escaped []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		if unit < utf8.RuneSelf {
			escaped = append(escaped, byte(unit))
		} else {
			escaped = fmt.Appendf(escaped, `\u%04x`, unit)
		}
	}
	return string(escaped)
}
