package childlog

import (
	"encoding/base64"
	"fmt"

	"github.com/supnode/supnode/node/internal/guardian"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// place is the decoded form of Piece.After.
type place struct {
	Node   sup.NodeName        `cbor:"1,keyasint"`
	Inc    sup.Incarnation     `cbor:"2,keyasint"`
	Cursor *guardian.LogCursor `cbor:"3,keyasint,omitempty"` // nil means the start of Inc
}

func (p place) String() string {
	b, err := rpc.Encode(p)
	if err != nil {
		panic(err) // a place always encodes
	}
	return base64.RawURLEncoding.EncodeToString(b)
}

// Start returns the value of Query.After at which the output of an incarnation begins.
func Start(node sup.NodeName, incarnation uint64) string {
	return place{Node: node, Inc: sup.IncarnationOf(incarnation)}.String()
}

func parsePlace(text string) (p place, err error) {
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err == nil {
		err = rpc.Decode(b, &p)
	}
	if err != nil || p.Node == "" {
		return p, &sup.Problem{Code: sup.CodeInvalidSpec, Detail: fmt.Sprintf("after=%q is not a valid log position", text),
			Errors: []sup.FieldError{{Location: "query.after", Message: "use the `after` value of the last record received"}}}
	}
	return p, nil
}
