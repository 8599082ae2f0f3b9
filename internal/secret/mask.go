package secret

import (
	"bytes"
	"net/url"
	"slices"
)

// Redacted takes the place of a value.
const Redacted = "[redacted]"

// Mask hides values, whichever of their bytes are percent-encoded. The zero value hides nothing.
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
	m.longest = max(m.longest, escapeLength*len(value))
}

// AddCredentials hides values also in the forms that they take inside and outside of URLs and quoted strings. The
// usual percent-encodings are among them, because a stray % before a value spoils the decoding of the text.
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
	wider := Mask{values: slices.Clone(m.values), longest: m.longest}
	wider.addPieces(m.values, []byte(text), 0)
	whole := withoutCutEscape([]byte(text))
	for _, reading := range append(decodings(whole), whole) {
		wider.addPieces(m.values, reading, escapeLength-1)
	}
	return wider.Apply(text)
}

// addPieces hides the ends of values with which text begins, and their beginnings with which it ends. Up to
// maxSkip bytes may precede the former.
func (m *Mask) addPieces(values [][]byte, text []byte, maxSkip int) {
	for _, value := range values {
		var head, tail []byte
		for n := minPassword; n < len(value) && n <= len(text); n++ {
			for skip := 0; skip <= maxSkip && skip+n <= len(text); skip++ {
				if piece := text[skip : skip+n]; bytes.HasSuffix(value, piece) {
					head = piece
				}
			}
			if bytes.HasSuffix(text, value[:n]) {
				tail = value[:n]
			}
		}
		m.Add(head)
		m.Add(tail)
	}
}

// Longest returns the most bytes that a value can take in a text.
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
	skipped := max(0, start-m.longest)
	text, start = text[skipped:], start-skipped
	hidden := m.find(text)
	for _, decoded := range decodings(text) {
		markEncoded(hidden, text, m.find(decoded))
	}
	masked = make([]byte, 0, len(text)-start)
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

// find marks the bytes of text that belong to a value.
func (m Mask) find(text []byte) []bool {
	hidden := make([]bool, len(text))
	for _, value := range m.values {
		for at, end := 0, 0; ; at++ {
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
	return hidden
}
