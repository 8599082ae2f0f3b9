package fsm

import sup "github.com/supnode/supnode/supervisor"

// maxTokens limits the stored tokens of a cluster, including expired ones.
const maxTokens = 1000

// Token is the record of a bearer token of the HTTP API. It is immutable.
type Token struct {
	Name    string   `cbor:"1,keyasint"`
	Role    sup.Role `cbor:"2,keyasint"`
	SHA256  string   `cbor:"3,keyasint"`           // in lowercase hexadecimal
	Created int64    `cbor:"4,keyasint,omitempty"` // wall time, Unix ns; set by Apply
	Expires int64    `cbor:"5,keyasint,omitempty"` // likewise; 0 means never
	// Scope limits the token to apps, in the form of auth.Grant. Role is then one that grants nothing, because
	// an earlier release drops this field.
	Scope string `json:"scope" cbor:"1730,keyasint,omitempty" since:"13"`
}

// TokenList holds the tokens that have replaced the nodes' tokens files. It is immutable.
type TokenList struct {
	Index  uint64  `cbor:"1,keyasint"`           // of the entry that made this list
	Tokens []Token `cbor:"2,keyasint,omitempty"` // sorted by name
}

// ChangeTokens imports, creates or revokes tokens. The first change must have Import, which the leader
// adds if State.AdoptsTokens allows it. Later changes ignore Import, unless it is all that they ask for.
type ChangeTokens struct {
	Import []Token `cbor:"1,keyasint,omitempty"`
	Create *Token  `cbor:"2,keyasint,omitempty"`
	TTL    int64   `cbor:"3,keyasint,omitempty"` // of Create, ns; 0 means no expiry
	Revoke string  `cbor:"4,keyasint,omitempty"`
}
