package httpclient

import "time"

// MaxBody bounds a request's body, in bytes.
const MaxBody = 1 << 20

// MaxTimeout bounds ?timeout=.
const MaxTimeout = 10 * time.Minute

// TunnelProtocol is the Upgrade header of a request that becomes a single connection to a command,
// in the framing of package tunnel.
const TunnelProtocol = "supnode-tunnel"
