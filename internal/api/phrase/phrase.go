// Package phrase holds the parts of messages that several packages write or recognize.
package phrase

// The hints of earlier releases, which stored exits and events still contain.
const (
	WentToBackground = "it went into the background: its first process ended with status 0 while others ran, which were ended with it; " +
		"have it stay in the foreground, by an option like --foreground or --no-daemon"
	EndedAtOnce = "it ended at once, with status 0: if that is all it has to do, write restart: transient"
	OrWithStdin = "; if it ends with its stdin, stdin_open: true"
)

// ForOperators replaces an exit detail that the reader's role is not allowed to see.
const ForOperators = "output redacted (requires the operator role)"

// BackgroundKilled is appended to the exit detail of a failed attempt that left processes behind.
const BackgroundKilled = "; its background processes were killed"

// NoCertificateYet is the entry of RouteInfo.Problems while the first certificate is being obtained.
const NoCertificateYet = "there is no certificate yet"

// PublishForms describes the JSON forms of Publish.
const PublishForms = `use a port, "IP:PORT", an object with listen and optionally port, nodes and proxy_protocol, or a list of these`

// RouteForms describes the JSON forms of Route.
const RouteForms = "use a host name, or an object with a list of hosts and optionally path, port, tls, nodes, redirect_from, " +
	"response_timeout, sticky, password, allow (a list), compress and headers"

// SelectorForms describes the selector syntax, for use in error messages.
const SelectorForms = `a selector is "local_first", "round_robin", "least_loaded", "random", "spread", {"node": NAME}, ` +
	`{"node": NAME, "fallback": "least_loaded"} or {"custom": NAME}`

// NoLimits begins the reason of a node that cannot enforce a command's limits. The leader recognizes it.
const NoLimits = "cannot enforce limits on this node"

// Redacted replaces an argument, the value of a variable or the content of a file for a viewer.
const Redacted = "[redacted]"
