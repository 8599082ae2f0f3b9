package secret

import (
	"bytes"
	"encoding/hex"
)

// Encoders differ in the characters that they leave alone, so a mask also searches the decoded text.

// escapeLength is the length of %2F.
const escapeLength = 3

// decodings returns the readings of a percent-encoded text that differ from it. A + is a space in a query, and
// stands for itself elsewhere.
func decodings(text []byte) (readings [][]byte) {
	if bytes.IndexByte(text, '%') >= 0 {
		readings = append(readings, decode(text, '+'))
	}
	if bytes.IndexByte(text, '+') >= 0 {
		readings = append(readings, decode(text, ' '))
	}
	return readings
}

// decode replaces the valid escapes in text, and each + by plus.
func decode(text []byte, plus byte) []byte {
	decoded := make([]byte, 0, len(text))
	for len(text) > 0 {
		c, length := decodeFirst(text)
		if text[0] == '+' {
			c = plus
		}
		decoded, text = append(decoded, c), text[length:]
	}
	return decoded
}

// decodeFirst returns the first byte that text encodes, and the length of its encoding.
func decodeFirst(text []byte) (c byte, length int) {
	if text[0] != '%' || len(text) < escapeLength {
		return text[0], 1
	}
	var decoded [1]byte
	if _, err := hex.Decode(decoded[:], text[1:escapeLength]); err != nil {
		return text[0], 1
	}
	return decoded[0], escapeLength
}

// markEncoded sets marks for the bytes of text that encode those which are marked in its decoding.
func markEncoded(marks []bool, text []byte, inDecoding []bool) {
	at := 0
	for _, marked := range inDecoding {
		_, length := decodeFirst(text[at:])
		for end := at + length; at < end; at++ {
			marks[at] = marks[at] || marked
		}
	}
}

// withoutCutEscape removes an incomplete escape from the end of text.
func withoutCutEscape(text []byte) []byte {
	if i := bytes.LastIndexByte(text, '%'); i >= 0 && len(text)-i < escapeLength {
		return text[:i]
	}
	return text
}
