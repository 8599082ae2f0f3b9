package supervisor

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Limits on placement constraints.
const (
	maxRequired   = 16 // tags of one child
	maxTagKey     = 128
	maxTagValue   = 256
	maxPerNodeTop = 1_000_000
)

// Unmet describes the first required tag that a node lacks, or returns "". tag looks up one of the
// node's tags.
func (c *ChildSpec) Unmet(tag func(key string) (value string, ok bool)) string {
	if len(c.Require) == 0 {
		return ""
	}
	for _, key := range slices.Sorted(maps.Keys(c.Require)) {
		switch value, ok := tag(key); {
		case !ok:
			return fmt.Sprintf("it has no tag %s, and the child requires %s: %s", key, key, c.Require[key])
		case value != c.Require[key]:
			return fmt.Sprintf("its tag %s is %q, and the child requires %q", key, value, c.Require[key])
		}
	}
	return ""
}

// constraints validates placement constraints.
func (v *validator) constraints(at string, c ChildSpec) {
	if len(c.Require) > maxRequired {
		v.add(at+"require", "too many tags: %d (the limit is %d)", len(c.Require), maxRequired)
	}
	for _, key := range slices.Sorted(maps.Keys(c.Require)) {
		if why := BadTag(key, c.Require[key]); why != "" {
			v.add(at+"require", "%s", why)
		}
	}
	v.reserve(at, c)
	if c.MaxPerNode < 0 || c.MaxPerNode > maxPerNodeTop {
		v.add(at+"max_per_node", "%d is not between 1 and %d", c.MaxPerNode, maxPerNodeTop)
	}
}

func (v *validator) spread(at string, s Spec) {
	if s.Spread == "" {
		return
	}
	if why := BadTag(s.Spread, ""); why != "" {
		v.add(at+"spread", "%s", why)
	}
}

// BadTag returns the reason a node tag is invalid, or "".
func BadTag(key, value string) string {
	if key != "" && len(key) <= maxTagKey && len(value) <= maxTagValue && utf8.ValidString(key) && utf8.ValidString(value) {
		return ""
	}
	return fmt.Sprintf("invalid tag %q: %q; the key must be 1 to %d bytes of UTF-8 and the value at most %d",
		key, value, maxTagKey, maxTagValue)
}

// validLabel reports whether a name is text without spaces and control characters, of 1 to limit bytes.
func validLabel(name string, limit int) bool {
	return name != "" && len(name) <= limit && !strings.ContainsFunc(name, func(r rune) bool {
		return r == utf8.RuneError || unicode.IsSpace(r) || unicode.IsControl(r)
	})
}
