package secret

import (
	"bytes"
	"net/url"
	"slices"
)

// Redacted takes the place of a value.
const Redacted = "[redacted]"

// Mask hides exact occurrences of values. The zero value hides nothing.
type Mask struct {
	values  [][]byte
	longest int
}

// Add hides a value. Surrounding white space need not match, because programs often trim it.
func (m *Mask) Add(value []byte) {
	value = bytes.TrimSpace(value)
	if len(value) == 0 {
		return
	}
	m.values = append(m.values, value)
	onTerminal := bytes.ReplaceAll(value, []byte("\n"), []byte("\r\n"))
	if len(onTerminal) > len(value) {
		m.values = append(m.values, onTerminal)
	}
	m.longest = max(m.longest, len(onTerminal))
}

// AddCredentials hides values also in the forms that they take inside and outside of URLs and quoted strings.
func (m *Mask) AddCredentials(values []string) {
	var forms []string
	for _, value := range distinct(values) {
		decoded, _ := url.PathUnescape(value) // empty unless it is a valid encoding
		inQuery, _ := url.QueryUnescape(value)
		for _, plain := range distinct([]string{value, decoded, inQuery}) {
			forms = append(forms, plain, Escape(plain), url.QueryEscape(plain), url.User(plain).String())
			forms = append(forms, quotedForms(plain)...)
		}
	}
	for _, form := range distinct(forms) {
		m.Add([]byte(form))
	}
}

// ApplyCut is Apply for a text that a limit has cut at its beginning or its end. It also hides the piece of a value
// that remains there.
func (m Mask) ApplyCut(text string) string {
	raw := []byte(text)
	wider := Mask{values: slices.Clone(m.values)}
	for _, value := range m.values {
		var head, tail []byte
		for n := minPassword; n < len(value) && n <= len(raw); n++ {
			if bytes.HasSuffix(value, raw[:n]) {
				head = raw[:n]
			}
			if bytes.HasSuffix(raw, value[:n]) {
				tail = value[:n]
			}
		}
		wider.Add(head)
		wider.Add(tail)
	}
	return wider.Apply(text)
}

// Longest returns the length of the longest value.
func (m Mask) Longest() int { return m.longest }

// Apply returns text with the values hidden.
func (m Mask) Apply(text string) string {
	if len(m.values) == 0 {
		return text
	}
	return string(m.From([]byte(text), 0))
}

// From returns text[start:] with the values hidden, including one that begins before start.
// Overlapping and adjacent values are replaced together.
func (m Mask) From(text []byte, start int) (masked []byte) {
	hidden := make([]bool, len(text))
	for _, value := range m.values {
		for at, end := max(0, start-len(value)), 0; ; at++ {
			i := bytes.Index(text[at:], value)
			if i < 0 {
				break
			}
			at += i
			for end = max(end, at); end < at+len(value); end++ {
				hidden[end] = true
			}
		}
	}
	for i := start; i < len(text); i++ {
		switch {
		case !hidden[i]:
			masked = append(masked, text[i])
		case i == start || !hidden[i-1]:
			masked = append(masked, Redacted...)
		}
	}
	return masked
}
