package yamltree

import "regexp"

// bareIPv6 matches a port whose address has no brackets, which the specification allows and compose-go does not.
var bareIPv6 = regexp.MustCompile(`^([[:xdigit:]]*:[[:xdigit:]]*:[[:xdigit:]:.]*)(:[\d-]*:[^:]+)$`)

// BracketIPv6 returns an element of ports in the form that compose-go reads.
func BracketIPv6(port string) (any, error) { return bareIPv6.ReplaceAllString(port, "[$1]$2"), nil }
