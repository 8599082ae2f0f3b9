package architecture

import (
	"go/ast"
	"go/token"
	"slices"
	"testing"
)

// maxOperands is the most operands that && and || may join in one expression of a state machine.
const maxOperands = 5

// countOperands returns the number of operands that && and || join in an expression, at any depth of
// parentheses and negations.
func countOperands(e ast.Expr) int {
	switch e := ast.Unparen(e).(type) {
	case *ast.BinaryExpr:
		if e.Op == token.LAND || e.Op == token.LOR {
			return countOperands(e.X) + countOperands(e.Y)
		}
	case *ast.UnaryExpr:
		if e.Op == token.NOT {
			return countOperands(e.X)
		}
	}
	return 1
}

func TestStateMachinesHaveNoLongConditions(t *testing.T) {
	all, fset := sources(t)
	for _, s := range all {
		if s.test || !slices.Contains([]string{"fsm", "node/internal/leader", "node/internal/agent", "node/internal/guardian"}, s.pkg) {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			condition, ok := n.(*ast.BinaryExpr)
			if !ok {
				return true
			}
			operands := countOperands(condition)
			if operands > maxOperands {
				t.Errorf("%s: the condition has %d operands; give a part of it a name that says what it means",
					fset.Position(condition.Pos()), operands)
			}
			return operands <= maxOperands
		})
	}
}
