package supervisor

import (
	"encoding/json"
	"strconv"
	"strings"
)

// NthChild returns the ID of the nth child of a simple_one_for_one supervisor, such as child_1
// (S34).
func NthChild(n uint64) ChildID { return ChildID("child_" + strconv.FormatUint(n, 10)) }

// IsGenerated reports whether id has the form that NthChild returns.
func (id ChildID) IsGenerated() bool {
	n, err := strconv.ParseUint(strings.TrimPrefix(string(id), "child_"), 10, 64)
	return err == nil && id == NthChild(n)
}

// Make returns a child spec from the template c, with args appended to the template's (S34).
func (c ChildSpec) Make(id ChildID, args [][]byte) ChildSpec {
	c.ID = id
	c.Args = c.Args[:len(c.Args):len(c.Args)]
	for _, a := range args {
		c.Args = append(c.Args, json.RawMessage(a))
	}
	return c
}

// Keeps reports whether a child that will not restart stays listed as exited (S2).
// simple_one_for_one removes such children (S34).
func (s Strategy) Keeps() bool { return s != SimpleOneForOne }
