package architecture

import (
	"go/ast"
	"go/types"
	"slices"
	"testing"
)

// ownedFields lists the stored fields of package fsm that other files must reach through methods.
var ownedFields = []struct {
	record, field string
	owners        []string
	othersMayRead bool
}{
	{"Supervisor", "Queue", []string{"otp_queue.go"}, true},
	{"ApplyManifest", "IfMatch", []string{"otp_queue.go"}, true},
	{"treeHeader", "Resuming", []string{"record_start_mode.go"}, false},
	{"treeHeader", "Keeping", []string{"record_start_mode.go"}, false},
	{"treeHeader", "Applying", []string{"record_start_mode.go"}, false},
	{"Child", "Ran", []string{"record_child.go", "otp_report.go"}, false},
}

func TestFSMFieldsHaveOwners(t *testing.T) {
	p := sharedFSM(t)
	assigned := assignedNames(p)
	for _, f := range ownedFields {
		field, _, _ := types.LookupFieldOrMethod(p.fsm.Scope().Lookup(f.record).Type(), true, p.fsm, f.field)
		if field == nil {
			t.Fatalf("%s has no field %s", f.record, f.field)
		}
		for id, obj := range p.info.Uses {
			if obj != field || slices.Contains(f.owners, p.file(id.Pos())) {
				continue
			}
			if assigned[id] || !f.othersMayRead {
				t.Errorf("%s uses %s.%s; call a method of %s instead", p.fset.Position(id.Pos()), f.record, f.field, f.owners[0])
			}
		}
	}
}

// assignedNames returns the identifiers on the left side of assignments.
func assignedNames(p *program) map[ast.Node]bool {
	assigned := map[ast.Node]bool{}
	for _, fn := range p.funcs {
		for n := range ast.Preorder(fn) {
			assignment, ok := n.(*ast.AssignStmt)
			if !ok {
				continue
			}
			for _, target := range assignment.Lhs {
				for part := range ast.Preorder(target) {
					assigned[part] = true
				}
			}
		}
	}
	return assigned
}
