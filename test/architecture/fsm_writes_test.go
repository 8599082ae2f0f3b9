package architecture

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"strings"
	"testing"
)

// mayWrite lists the functions whose writes are not held against them or their callers.
var mayWrite = map[string]string{
	"State.salvage":                 "it fills a new state",
	"State.withoutSupervisors":      "it fills a new state",
	"State.only":                    "it fills a new state",
	"State.namedSubtree":            "it modifies a copy of the children",
	"State.withCurrentSubtrees":     "it modifies a copy of the children",
	"tree.retainedSpec":             "it fills a slice that it has just made",
	"Uniform":                       "it modifies a copy of the children",
	"KeepProtection":                "it modifies a clone of the revision",
	"Scale.Resize":                  "it modifies copies of the manifest",
	"Scale.replaceSet":              "it modifies the copies that Resize makes",
	"supervisor.prospectsOfInitial": "it modifies a copy of a spec",
}

// TestReadersDoNotWrite closes the gaps that the split between State and txn leaves, such as field
// assignments and the mutating methods of records. Readers share a lock and the records.
func TestReadersDoNotWrite(t *testing.T) {
	for _, w := range writingReaders(sharedFSM(t)) {
		t.Errorf("%s changes the state; make it a method of txn", w)
	}
}

func TestWritingReadersAreFound(t *testing.T) {
	bodies := []string{
		"s.clock++",
		"s.settings.LeaseTTL = 0",
		"s.Child(k).PID = 0",
		"c := *s.Child(k); c.Spec.ID = k.Child",
		"s.once[0] = k.Supervisor",
		"delete(s.byName, s.leader)",
		"m := s.byName; clear(m)",
		"slices.Reverse(s.stopped)",
		"ordered.Delete(&s.supervisors, k.Supervisor)",
		"s.supervisors.Get(k.Supervisor).occupy(s.leader, 1)",
		"s.begin().markEdited(k.Supervisor)",
		"(&txn{State: s}).markEdited(k.Supervisor)",
	}
	source := "package fsm\nimport (\"slices\"; sup \"" + module + "/supervisor\")\n"
	source += "import \"" + module + "/fsm/internal/ordered\"\n"
	for i, body := range bodies {
		source += fmt.Sprintf("func (s *State) bad%dx(k sup.Key) { %s }\n", i, body)
	}
	found := strings.Join(writingReaders(loadFSM(t, source)), "\n")
	for i, body := range bodies {
		if !strings.Contains(found, fmt.Sprintf("State.bad%dx", i)) {
			t.Errorf("the write in %q was not found", body)
		}
	}
}

// writingReaders returns the methods of State, and the views and checks, that may change a state.
func writingReaders(p *program) (found []string) {
	stored := map[string]bool{}
	storedTypes(p.fsm.Scope().Lookup("State").Type(), stored)
	bodies := map[*ast.FuncDecl]*body{}
	for _, fn := range p.funcs {
		bodies[fn] = newBody(p.info, stored, fn)
	}
	writers := map[string]token.Pos{} // by full name
	for grew := true; grew; {
		grew = false
		for _, fn := range p.funcs {
			f := p.info.Defs[fn.Name].(*types.Func)
			name := shortName(f)
			if writers[f.FullName()].IsValid() || mayWrite[name] != "" {
				continue
			}
			at := bodies[fn].write(fn, writers)
			if !at.IsValid() {
				continue
			}
			writers[f.FullName()], grew = at, true
			reader := strings.HasPrefix(name, "State.") || readerFile.MatchString(p.file(fn.Pos()))
			if reader && name != "State.Apply" && name != "State.Recover" && name != "State.begin" {
				found = append(found, fmt.Sprintf("%s: %s", p.fset.Position(at), name))
			}
		}
	}
	return found
}

var (
	readerFile = regexp.MustCompile(`^(view_|check|state)`)
	// allocates matches the functions that return new memory, and inPlace those that modify their
	// first argument.
	allocates = regexp.MustCompile(`^(make|[nN]ew\w*|.*\.[cC]lone)$`)
	inPlace   = regexp.MustCompile(`^(delete|clear|copy|(slices|maps)\.(Sort\w*Func|Sort|Reverse|Delete\w*|Insert|Compact\w*|Copy))$`)
)

// storedTypes adds the names of the project's types that are reachable from t.
func storedTypes(t types.Type, set map[string]bool) {
	switch t := t.(type) {
	case *types.Named:
		for arg := range t.TypeArgs().Types() {
			storedTypes(arg, set)
		}
		if name := qualifiedName(t); !set[name] && (strings.HasPrefix(name, module+"/fsm") || strings.HasSuffix(name, "Spec")) {
			set[name] = true
			storedTypes(t.Underlying(), set)
		}
	case *types.Struct:
		for f := range t.Fields() {
			storedTypes(f.Type(), set)
		}
	case interface{ Elem() types.Type }:
		storedTypes(t.Elem(), set)
	}
}

// qualifiedName returns the qualified name of t or of the type that it points to, or "".
func qualifiedName(t types.Type) string {
	if p, ok := t.(*types.Pointer); ok {
		t = p.Elem()
	}
	if n, ok := t.(*types.Named); ok && n.Obj().Pkg() != nil {
		return n.Obj().Pkg().Path() + "." + n.Obj().Name()
	}
	return ""
}

// body finds the writes of one function to stored memory.
type body struct {
	*types.Info
	stored map[string]bool
	values map[types.Object][]ast.Expr // the values that are assigned to each local variable
}

func newBody(info *types.Info, stored map[string]bool, fn *ast.FuncDecl) *body {
	b := &body{info, stored, map[types.Object][]ast.Expr{}}
	ast.Inspect(fn, func(n ast.Node) bool {
		if a, ok := n.(*ast.AssignStmt); ok {
			for i, lhs := range a.Lhs {
				if id, ok := lhs.(*ast.Ident); ok {
					b.values[b.ObjectOf(id)] = append(b.values[b.ObjectOf(id)], a.Rhs[min(i, len(a.Rhs)-1)])
				}
			}
		}
		return true
	})
	return b
}

// fresh reports whether e is memory that the function has allocated.
func (b *body) fresh(e ast.Expr) bool {
	switch e := ast.Unparen(e).(type) {
	case *ast.CompositeLit:
		return true
	case *ast.UnaryExpr:
		return b.fresh(e.X)
	case *ast.CallExpr:
		return allocates.MatchString(types.ExprString(e.Fun))
	case *ast.SelectorExpr:
		return b.fresh(e.X)
	case *ast.Ident:
		for _, v := range b.values[b.ObjectOf(e)] {
			if _, path := v.(*ast.SelectorExpr); path || !b.fresh(v) {
				return false
			}
		}
		return len(b.values[b.ObjectOf(e)]) > 0
	}
	return false
}

// points reports whether the pointer, map or slice e may refer to stored memory.
func (b *body) points(e ast.Expr) bool {
	if b.fresh(e) {
		return false
	}
	switch e := ast.Unparen(e).(type) {
	case *ast.SelectorExpr:
		if b.stored[qualifiedName(b.TypeOf(e.X))] {
			return true
		}
	case *ast.IndexExpr:
		return b.points(e.X) || b.stored[qualifiedName(b.TypeOf(e))]
	case *ast.SliceExpr:
		return b.points(e.X)
	case *ast.Ident:
		for _, v := range b.values[b.ObjectOf(e)] {
			if field, ok := v.(*ast.SelectorExpr); ok && b.points(field) {
				return true
			}
		}
	}
	return b.stored[qualifiedName(b.TypeOf(e))]
}

// shared reports whether an assignment to e may change stored memory.
func (b *body) shared(e ast.Expr) bool {
	switch e := ast.Unparen(e).(type) {
	case *ast.StarExpr:
		return b.points(e.X)
	case *ast.IndexExpr:
		return b.points(e.X)
	case *ast.SelectorExpr:
		if _, pointer := b.TypeOf(e.X).(*types.Pointer); pointer {
			return !b.fresh(e.X) && b.stored[qualifiedName(b.TypeOf(e.X))]
		}
		return b.shared(e.X)
	}
	return false
}

// write returns the first place in n that changes stored memory, directly or through a writer.
func (b *body) write(n ast.Node, writers map[string]token.Pos) (at token.Pos) {
	ast.Inspect(n, func(n ast.Node) bool {
		found := false
		switch n := n.(type) {
		case *ast.AssignStmt:
			for _, lhs := range n.Lhs {
				found = found || b.shared(lhs)
			}
		case *ast.IncDecStmt:
			found = b.shared(n.X)
		case *ast.CallExpr:
			name := types.ExprString(n.Fun)
			found = inPlace.MatchString(name) && b.points(n.Args[0])
			if call, ok := n.Fun.(*ast.SelectorExpr); ok && typeName(call.X) == "ordered" {
				f := b.Uses[call.Sel].(*types.Func)
				found = writers[f.Origin().FullName()].IsValid() && b.isStoredReceiver(n.Args[0])
			}
			id, _ := n.Fun.(*ast.Ident)
			if f, ok := b.Uses[id].(*types.Func); ok {
				found = found || writers[f.Origin().FullName()].IsValid()
			}
		case *ast.SelectorExpr:
			f, ok := b.Uses[n.Sel].(*types.Func)
			if ok && writers[f.Origin().FullName()].IsValid() {
				found = strings.HasPrefix(shortName(f), "txn.") || b.isStoredReceiver(n.X)
			}
		}
		if found && !at.IsValid() {
			at = n.Pos()
		}
		return !at.IsValid()
	})
	return at
}

// isStoredReceiver reports whether a function that writes to its receiver e may change stored memory.
// The functions of package ordered take their receiver as the first argument.
func (b *body) isStoredReceiver(e ast.Expr) bool {
	if address, ok := e.(*ast.UnaryExpr); ok {
		e = address.X
	}
	_, pointer := b.TypeOf(e).(*types.Pointer)
	return pointer && !b.fresh(e) || b.shared(e) || b.points(e) && !b.isVariable(e)
}

func (b *body) isVariable(e ast.Expr) bool {
	_, ok := e.(*ast.Ident)
	return ok
}
