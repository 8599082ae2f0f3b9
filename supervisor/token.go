package supervisor

import "time"

// TokenInfo describes a bearer token of the HTTP API. It contains neither the token nor its hash.
type TokenInfo struct {
	Name      string     `json:"name"`
	Role      Role       `json:"role" enum:"viewer,operator,admin"`
	CreatedAt *time.Time `json:"created_at,omitempty" doc:"Time of the creation or import. Omitted for a token in admin.tokens_file."`
	ExpiresAt *time.Time `json:"expires_at,omitempty" doc:"Omitted if the token never expires."`
}
