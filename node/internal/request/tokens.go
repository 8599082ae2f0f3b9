package request

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/auth"
	sup "github.com/supnode/supnode/supervisor"
)

// Limits of a stored token.
const (
	maxTokenName = 128 // bytes
	maxTokenTTL  = 100 * 365 * 24 * time.Hour
)

func validateTokens(c *fsm.ChangeTokens) (errs []sup.FieldError) {
	wrong := func(location, format string, args ...any) {
		errs = append(errs, sup.FieldError{Location: location, Message: fmt.Sprintf(format, args...)})
	}
	tokens := slices.Clone(c.Import)
	if c.Create != nil {
		tokens = append(tokens, *c.Create)
		if name := c.Create.Name; name == "socket" || name == "anonymous" { // an import must accept existing names
			wrong("name", "the audit log uses the name %q for callers without a token; choose another", name)
		}
	}
	for _, t := range tokens {
		switch {
		case t.Name == "" || len(t.Name) > maxTokenName || strings.ContainsFunc(t.Name, func(r rune) bool { return !unicode.IsPrint(r) }):
			wrong("name", "invalid token name %.140q: expected 1 to %d bytes of printable text", t.Name, maxTokenName)
		case t.Name == "." || t.Name == "..": // no URL could name it for a revocation
			wrong("name", "a token cannot be named %q", t.Name)
		case t.Scope != "" && t.Role != auth.RoleLimited: // an earlier release would grant that role everywhere
			wrong("role", "token %q has a scope, so its stored role must be %s", t.Name, auth.RoleLimited)
		case t.Scope == "" && !t.Role.Known():
			wrong("role", "token %q has the role %.40q: expected viewer, operator or admin", t.Name, t.Role)
		case len(t.SHA256) != 64 || strings.Trim(t.SHA256, "0123456789abcdef") != "":
			wrong("sha256", "the hash of token %q must have 64 lowercase hexadecimal digits", t.Name)
		case t.SHA256 == auth.Hash(""): // the result of an unset variable
			wrong("sha256", "token %q has the hash of an empty string", t.Name)
		}
		if _, err := auth.ParseGrant(t.Scope); t.Scope != "" && err != nil {
			wrong("scope", "%s", err)
		}
		if len(errs) > 0 {
			break
		}
	}
	if c.TTL < 0 || c.TTL > int64(maxTokenTTL) {
		wrong("expires_in", "the lifetime of a token must be positive and at most 100 years")
	}
	return errs
}
