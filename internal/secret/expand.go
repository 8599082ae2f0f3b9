package secret

import (
	"fmt"
	"net/url"
	"regexp"
	"strings"
)

// maxExpanded is Linux's limit on the size of one variable or argument.
const maxExpanded = 128 << 10

// maxArgs is the most that Linux allows for all arguments together.
const maxArgs = 6 << 20

// urlValue matches the user and password of a URL, or a parameter of its query.
var urlValue = regexp.MustCompile(`://[^/?\s]*@|[?&][\w.-]+=[^&\s]*`)

// Escape percent-encodes a value for any part of a URL.
func Escape(value string) string { return strings.ReplaceAll(url.QueryEscape(value), "+", "%20") }

// Expand replaces ${NAME} in text by the value of that name, and $${NAME} by ${NAME}. It escapes a value
// in the user, password or query of a URL. Other names are left alone, and values are not expanded again.
func Expand(text string, values map[string]string) (string, error) {
	var plain, escaped []string
	size := len(text)
	for name, value := range values {
		reference := "${" + name + "}"
		if n := strings.Count(text, reference); n > 0 {
			size += n * len(value)
			plain = append(plain, "$"+reference, reference, reference, value)
			escaped = append(escaped, "$"+reference, reference, reference, Escape(value))
		}
	}
	if plain == nil {
		return text, nil
	} else if size > maxExpanded {
		return "", fmt.Errorf("the value exceeds %d KiB with its secrets; deliver them with files", maxExpanded>>10)
	}
	outside, inside := strings.NewReplacer(plain...), strings.NewReplacer(escaped...)
	var out strings.Builder
	done := 0
	if strings.Contains(text, "://") {
		for _, span := range urlValue.FindAllStringIndex(text, -1) {
			out.WriteString(outside.Replace(text[done:span[0]]) + inside.Replace(text[span[0]:span[1]]))
			done = span[1]
		}
	}
	return out.String() + outside.Replace(text[done:]), nil
}

// ArgReference returns the text that stands for an entry of arg_secrets.
func ArgReference(name string) string { return "${SECRET:" + name + "}" }

// ExpandArgs returns a copy of args in which the references to values are replaced, without any escaping.
func ExpandArgs(args []string, values map[string]string) (expanded []string) {
	var pairs []string
	for name, value := range values {
		pairs = append(pairs, ArgReference(name), value)
	}
	references := strings.NewReplacer(pairs...)
	for _, arg := range args {
		expanded = append(expanded, references.Replace(arg))
	}
	return expanded
}

// CheckArgs returns an error if the result of ExpandArgs would be too large for any program.
func CheckArgs(args []string, values map[string]string) error {
	var total int64
	for _, arg := range args {
		size := int64(len(arg))
		for name, value := range values {
			reference := ArgReference(name)
			size += int64(strings.Count(arg, reference)) * int64(len(value)-len(reference))
		}
		total += size
		switch {
		case len(values) == 0:
		case size > maxExpanded:
			return fmt.Errorf("an argument exceeds %d KiB with its secrets; deliver them with files", maxExpanded>>10)
		case total > maxArgs:
			return fmt.Errorf("the arguments exceed %d MiB with their secrets; deliver them with files", maxArgs>>20)
		}
	}
	return nil
}
