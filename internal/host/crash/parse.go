package crash

import (
	"cmp"
	"encoding/json"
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
			_, labels, _ := strings.Cut(line, " labels:{")
			attribute(x, labels)
			x.Why = cmp.Or(x.Why, "a fatal error of Go's runtime")
			return x
		}
	}
	if x.Why == "" {
		return nil
	}
	return x
}

// attribute sets the child from goroutine labels of the form "key": "value", "key": "value"}]:
func attribute(x *sup.Crash, labels string) {
	values := map[string]string{}
	for {
		var pair [2]string
		for i, between := range []string{": ", ", "} {
			quoted, err := strconv.QuotedPrefix(labels)
			if err != nil {
				return
			}
			pair[i], _ = strconv.Unquote(quoted)
			labels = strings.TrimPrefix(labels[len(quoted):], between)
		}
		values[pair[0]] = pair[1]
		x.Behavior = values[actor.LabelBehavior]
		if k, ok := sup.Name(values[actor.LabelChild]).Parent(); ok {
			token, _ := strconv.ParseUint(values[actor.LabelIncarnation], 10, 64)
			x.Child, x.Incarnation = k, sup.IncarnationOf(token)
		}
	}
}

func clip(line string) string {
	line = strings.ToValidUTF8(line, "\uFFFD")
	if len(line) > maxWhy {
		line = strings.ToValidUTF8(line[:maxWhy], "") + " …"
	}
	return line
}
