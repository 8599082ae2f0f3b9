package childfiles

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/supnode/supnode/internal/bundle"
)

// expand replaces ${NAME} by a variable and $${ by ${. Values are not expanded again. The result has
// at most limit bytes. If the text is secret, errors do not quote it.
func expand(text []byte, env map[string]string, limit int, secret bool) (out []byte, err error) {
	for rest := text; ; {
		before, after, found := bytes.Cut(rest, []byte("${"))
		switch out = append(out, before...); {
		case len(out) > limit:
			return nil, bundle.ErrFilesTooLarge
		case !found:
			return out, nil
		case bytes.HasSuffix(before, []byte("$")):
			out, rest = append(out, '{'), after
			continue
		}
		name, tail, closed := bytes.Cut(after, []byte("}"))
		value, defined := env[string(name)]
		if closed && defined {
			out, rest = append(out, value...), tail
			continue
		}
		what := "${ does not begin a defined variable"
		if closed && !secret && len(name) <= 128 && !strings.ContainsAny(string(name), "\r\n") {
			what = fmt.Sprintf("the variable %q is not defined", name)
		}
		line := 1 + bytes.Count(text[:len(text)-len(after)], []byte("\n"))
		return nil, fmt.Errorf("line %d: %s; set it in env or secrets, or write $${ to keep the text", line, what)
	}
}
