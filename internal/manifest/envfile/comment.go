package envfile

import "github.com/supnode/supnode/internal/textutil/textfile"

// InlineComment returns the number of the first line that has a comment after an unquoted value, or 0.
func InlineComment(text []byte) (line int) {
	clean, _ := textfile.Decode(text) // Parse reports errors
	p := parser{rest: clean, line: 1, isName: secretName.MatchString}
	for len(p.rest) > 0 {
		line = p.line
		if _, why := p.entry(); why != "" {
			break
		}
		if p.warning == warnComment {
			return line
		}
	}
	return 0
}

// InlineCommentInFile is InlineComment for an env_file. It returns 0 if the file cannot be read.
func InlineCommentInFile(path string) (line int) {
	text, _ := readRegular(path, MaxSize)
	return InlineComment(text)
}
