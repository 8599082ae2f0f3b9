package admin

import (
	"strings"
	"unicode/utf8"
)

// Field names are case-sensitive, as in the state. huma ignores their case unless its variable ValidateStrictCasing
// is set, which would also change the APIs of a program that imports this package.

// caseMark keeps a key from matching a field that is spelled in another case. A body cannot contain it, because it
// is not valid UTF-8.
const caseMark = "\xff"

// markCasedKeys appends caseMark to those keys of a JSON value that could match a field only by case folding, and
// returns a function that removes it again. The names of all fields are lowercase ASCII.
func markCasedKeys(body any) (unmark func()) {
	keys := appendCasedKeys(nil, body)
	for _, k := range keys {
		k.object[k.name+caseMark] = k.object[k.name]
		delete(k.object, k.name)
	}
	return func() {
		for _, k := range keys {
			k.object[k.name] = k.object[k.name+caseMark]
			delete(k.object, k.name+caseMark)
		}
	}
}

type objectKey struct {
	object map[string]any
	name   string
}

func appendCasedKeys(keys []objectKey, v any) []objectKey {
	switch v := v.(type) {
	case map[string]any:
		for name, member := range v {
			if !isLowercaseASCII(name) {
				keys = append(keys, objectKey{v, name})
			}
			keys = appendCasedKeys(keys, member)
		}
	case []any:
		for _, element := range v {
			keys = appendCasedKeys(keys, element)
		}
	}
	return keys
}

func isLowercaseASCII(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return 'A' <= r && r <= 'Z' || r >= utf8.RuneSelf })
}
