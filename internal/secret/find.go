package secret

import (
	"regexp"
	"slices"
	"strings"
)

// Find returns the credentials in a variable: its whole value if the name suggests one, and the passwords and keys in
// its URLs, connection strings and options. The name may be empty. Find takes linear time.
func Find(name, value string) (found []string) {
	value = strings.TrimSpace(value)
	if !isPathVariable(name, value) && isCredential(value, credentialLength(name)) {
		found = append(found, value)
		if !containsAny(value, "://", `"`) { // it may be a list of keys, or USER:PASSWORD
			found = append(found, longParts(value, ",:", minPart)...)
		}
	}
	if strings.Contains(value, "PRIVATE KEY-----") { // a logger may put a prefix before each line
		found = append(found, pemLine.FindAllString(pemUnescaper.Replace(value), -1)...)
	}
	return slices.Concat(found, findInURLs(name, value), findInDSN(value), findInParameters(value))
}

// FindAll returns the credentials in entries of the form NAME=VALUE.
func FindAll(env []string) (found []string) {
	for _, entry := range env {
		name, value, _ := strings.Cut(entry, "=")
		found = append(found, Find(name, value)...)
	}
	return distinct(found)
}

const whiteSpace = " \t\r\n"

var (
	objectStart = regexp.MustCompile(`^\{["\s]`)
	// pemLine matches a line of a key, but not the lines around it.
	pemLine = regexp.MustCompile(`[A-Za-z0-9+/]{40,}`)
	// pemUnescaper restores the lines of a key that is stored on one line, as in the JSON of a service account.
	pemUnescaper = strings.NewReplacer(`\n`, "\n", `\/`, "/")
)

// findInParameters searches named values: those of queries, connection strings, command lines, JSON and YAML.
func findInParameters(text string) (found []string) {
	for at := 0; at < len(text); {
		start := at
		for at < len(text) && isNameByte(text[at]) {
			at++
		}
		if at == start {
			at++
			continue
		}
		rest, minLength := valueAfter(text[start:at], text[at:])
		if minLength == 0 {
			continue
		}
		readings, length := readValue(rest, terminators(text[:start], rest))
		for _, value := range readings {
			if isCredential(value, minLength) {
				found = append(found, value)
			}
		}
		at = len(text) - len(rest) + length
	}
	return found
}

func isNameByte(c byte) bool { return classOf(c) != otherClass || c == '_' || c == '-' || c == '.' }

// valueAfter skips the separator at the beginning of text, which follows name. minLength is 0 unless a credential
// comes next.
func valueAfter(name, text string) (rest string, minLength int) {
	unquoted := strings.TrimLeft(text, `"'`)
	rest = strings.TrimLeft(unquoted, " \t")
	isQuoted, isSpaced := len(unquoted) < len(text), len(rest) < len(unquoted)
	switch {
	case strings.HasPrefix(rest, "="), strings.HasPrefix(rest, ": "), isQuoted && strings.HasPrefix(rest, ":"):
		rest = strings.TrimLeft(rest[1:], " \t")
		return strings.TrimPrefix(strings.TrimPrefix(rest, "Bearer "), "Basic "), credentialLength(name)
	case isSpaced && strings.HasPrefix(name, "--") && !strings.HasPrefix(rest, "--"):
		return rest, credentialLength(name)
	case isSpaced && name == "Bearer":
		return rest, minPart
	}
	return "", 0
}

// terminators returns the characters that end an unquoted value. The text before its name shows which syntax is in use.
func terminators(before, after string) string {
	before = strings.TrimRight(before, " ")
	switch {
	case strings.HasSuffix(before, "?"), strings.HasSuffix(before, "&"):
		return `&"` + whiteSpace
	case strings.HasSuffix(before, ";"), before == "" && strings.Contains(after, ";"):
		return ";\r\n"
	case strings.HasSuffix(before, ","):
		return "," + whiteSpace
	}
	return whiteSpace
}

// readValue returns the ways in which a program may read the value at the beginning of text, and the value's length.
func readValue(text, terminators string) (readings []string, length int) {
	if text == "" || objectStart.MatchString(text) { // the fields of an object are searched one by one
		return nil, 0
	}
	quote := strings.IndexByte(`"'{`, text[0])
	if quote < 0 {
		value := prefixBefore(text, terminators)
		return []string{value, prefixBefore(value, `;&,#"'`+whiteSpace)}, len(value)
	}
	closing := `"'}`[quote]
	var unescaped []byte
	for length = 1; length < len(text); length++ {
		c := text[length]
		if length+1 < len(text) && (c == '\\' || c == closing && text[length+1] == closing) {
			length++
		} else if c == closing {
			break
		}
		unescaped = append(unescaped, text[length])
	}
	return []string{text[1:length], string(unescaped)}, length
}

// prefixBefore returns text up to the first of the characters.
func prefixBefore(text, characters string) string {
	if i := strings.IndexAny(text, characters); i >= 0 {
		return text[:i]
	}
	return text
}

// longParts splits text at the separators, and returns the parts of at least minLength bytes.
func longParts(text, separators string, minLength int) []string {
	parts := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(separators, r) })
	return slices.DeleteFunc(parts, func(part string) bool { return len(part) < minLength })
}

func distinct(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }
