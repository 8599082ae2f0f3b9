package textutil

import (
	"fmt"
	"strings"
)

// Join is like strings.Join, but also accepts named types.
func Join[S ~string](words []S, separator string) string {
	texts := make([]string, len(words))
	for i, word := range words {
		texts[i] = string(word)
	}
	return strings.Join(texts, separator)
}

// List joins words as in "a, b and c".
func List[S ~string](words []S) string {
	last := len(words) - 1
	if last < 1 {
		return Join(words, "")
	}
	return Join(words[:last], ", ") + " and " + string(words[last])
}

// Count formats n with the singular or plural noun: "1 entry", "2 entries".
func Count[N int | uint64](n N, one, more string) string {
	if n == 1 {
		more = one
	}
	return fmt.Sprintf("%d %s", n, more)
}
