package architecture

import (
	"go/ast"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestVersionsAreComparedByFeature keeps package feature the only list of what each version does.
func TestVersionsAreComparedByFeature(t *testing.T) {
	all, fset := sources(t)
	comparison := regexp.MustCompile(`^([\w.]+\.)?([vV]ersion|[rR]eads|Level|Latest|needs)(\(\))? [<>]=? ([1-9]|min[A-Z]\w*)$`)
	for _, s := range all {
		if top, _, _ := strings.Cut(s.pkg, "/"); s.test || inTree(s.pkg, "node/internal/sim") || !slices.Contains([]string{"fsm", "node", "rpc", "admin", "cli", "internal"}, top) {
			continue
		}
		for n := range ast.Preorder(s.file) {
			if e, ok := n.(*ast.BinaryExpr); ok && comparison.MatchString(types.ExprString(e)) {
				t.Errorf("%s compares a version; name the behavior in internal/format/feature", fset.Position(e.Pos()))
			}
		}
	}
}
