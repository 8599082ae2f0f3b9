// Package keytext converts between the text of an entity's key and its child ID. The dashboard has its own copy of
// Text.
package keytext

import (
	"encoding/base64"
	"strings"

	"github.com/supnode/supnode/supervisor"
)

// escape begins the ID of a text that cannot be its own ID.
const escape = "x--"

// MaxBytes is the length of the longest text that needs an escape and has a valid ID.
const MaxBytes = (supervisor.MaxChildID - len(escape)) * 3 / 4

// ID returns the child ID of a key. It is invalid if the text is too long.
func ID(text string) supervisor.ChildID {
	if id := supervisor.ChildID(text); id.Valid() && !id.IsGenerated() && !strings.HasPrefix(text, escape) {
		return id
	}
	return supervisor.ChildID(escape + base64.RawURLEncoding.EncodeToString([]byte(text)))
}

// Text reverses ID. Any other ID is its own text.
func Text(id supervisor.ChildID) string {
	if encoded, ok := strings.CutPrefix(string(id), escape); ok {
		if text, err := base64.RawURLEncoding.DecodeString(encoded); err == nil && ID(string(text)) == id {
			return string(text)
		}
	}
	return string(id)
}
