package crash

import (
	"cmp"
	"encoding/json"
	"regexp"
	"strconv"
	"strings"

	"github.com/supnode/supnode/actor"
	sup "github.com/supnode/supnode/supervisor"
)

// maxWhy bounds the recorded panic message, in bytes.
const maxWhy = 256

// parse parses the output of the runtime or of [Note]. It returns nil if the cause was external.
// The first goroutine is the one that crashed. Only panics include a message; other fatal errors
// print theirs to stderr.
func parse(text string) *sup.Crash {
	x := new(sup.Crash)
	if json.Unmarshal([]byte(text), x) == nil {
		return x
	}
	*x = sup.Crash{}
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		switch {
		case strings.HasPrefix(line, "SIGQUIT: "), strings.HasPrefix(line, "SIGABRT: "): // a requested goroutine dump
			return nil
		case x.Why == "" && strings.HasPrefix(line, "panic: "):
			x.Why = clip(line)
		case strings.HasPrefix(line, "goroutine "):
			attribute(x, line)
			x.Why = cmp.Or(x.Why, "a fatal error of Go's runtime")
			return x
		}
	}
	if x.Why == "" {
		return nil
	}
	return x
}

// label matches one goroutine label. The runtime quotes a key or value only if it has other characters than these.
var label = regexp.MustCompile(`("(?:[^"\\]|\\.)*"|[\w./]*): ("(?:[^"\\]|\\.)*"|[\w./]*)`)

// attribute sets the child from a goroutine's header, such as: goroutine 7 [running] {key: value, key: "a value"}:
func attribute(x *sup.Crash, header string) {
	values := map[string]string{}
	for _, pair := range label.FindAllStringSubmatch(header, -1) {
		values[unquote(pair[1])] = unquote(pair[2])
	}
	x.Behavior = values[actor.LabelBehavior]
	if k, ok := sup.Name(values[actor.LabelChild]).Parent(); ok {
		token, _ := strconv.ParseUint(values[actor.LabelIncarnation], 10, 64)
		x.Child, x.Incarnation = k, sup.IncarnationOf(token)
	}
}

func unquote(word string) string {
	if text, err := strconv.Unquote(word); err == nil {
		return text
	}
	return word
}

func clip(line string) string {
	line = strings.ToValidUTF8(line, "\uFFFD")
	if len(line) > maxWhy {
		line = strings.ToValidUTF8(line[:maxWhy], "") + " …"
	}
	return line
}
