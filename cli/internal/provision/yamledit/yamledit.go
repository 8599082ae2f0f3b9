// Package yamledit changes single settings of a YAML file line by line, which keeps its layout and comments. It
// understands only blocks with one key per line, so callers must parse the result to check it.
package yamledit

import (
	"regexp"
	"slices"
	"strings"
)

// Format returns the lines of a key. A value that ends with a line break goes below the key.
func Format(indent, key, value string) string {
	if !strings.HasSuffix(value, "\n") {
		return indent + key + ": " + value + "\n"
	}
	text := indent + key + ":\n"
	for line := range strings.Lines(value) {
		text += indent + "  " + line
	}
	return text
}

var comment = regexp.MustCompile(`(?:^|\s)(#.*)`)

// Set replaces the lines of a key in a block but keeps their comments, or adds the key to the end of the block.
func Set(text, blockName, key, value string) string {
	text = strings.TrimSuffix(text, "\n") + "\n"
	lines := slices.Collect(strings.Lines(text))
	start, end := findKey(lines, "", blockName)
	if start == end {
		return text + "\n" + blockName + ":\n" + Format("  ", key, value)
	}
	start++
	block, indent := lines[start:end], "  "
	if i := slices.IndexFunc(block, hasContent); i >= 0 {
		indent = strings.TrimSuffix(block[i], strings.TrimLeft(block[i], " "))
	}
	from, to := findKey(block, indent, key)
	var replacement []string
	for _, line := range block[from:to] {
		if match := comment.FindStringSubmatch(line); match != nil {
			replacement = append(replacement, indent+match[1]+"\n")
		}
	}
	replacement = append(replacement, Format(indent, key, value))
	return strings.Join(slices.Replace(lines, start+from, start+to, replacement...), "")
}

// WithoutBlock removes a top-level key and its value.
func WithoutBlock(text, block string) string {
	lines := slices.Collect(strings.Lines(text))
	start, end := findKey(lines, "", block)
	return strings.Join(slices.Delete(lines, start, end), "")
}

// findKey returns the range of the lines of a key and its value, or an empty range at the end.
func findKey(lines []string, indent, key string) (start, end int) {
	start = slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, indent+key+":") })
	if start < 0 {
		return len(lines), len(lines)
	}
	end = start + 1
	for i := end; i < len(lines); i++ {
		switch line := lines[i]; {
		case !hasContent(line):
		case strings.HasPrefix(line, indent+" "), strings.HasPrefix(line, indent+"- "):
			end = i + 1
		default:
			return start, end
		}
	}
	return start, end
}

func hasContent(line string) bool {
	line = strings.TrimSpace(line)
	return line != "" && line[0] != '#'
}
