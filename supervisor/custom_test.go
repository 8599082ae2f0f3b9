package supervisor

import (
	"slices"
	"strings"
	"testing"
)

// An invalid selector registration is a programming error and is reported immediately.
func TestSelectorsAreRegisteredOnce(t *testing.T) {
	pick := func(nodes []SelectorNode, _ SelectorChild) (NodeName, error) { return nodes[0].Name, nil }
	s := NewSelectors()
	s.Register("b", pick)
	s.Register("a", pick)
	switch f, ok := s.Get("a"); {
	case !ok || f == nil:
		t.Error(`Get("a") found no selector, want the registered one`)
	case !slices.Equal(s.Names(), []string{"a", "b"}):
		t.Errorf("Names() = %v, want [a b]", s.Names())
	}
	var none *Selectors
	if _, ok := none.Get("a"); ok || none.Names() != nil {
		t.Error("an empty registry returned a selector")
	}
	for name, register := range map[string]func(){
		"already registered":    func() { s.Register("a", pick) },
		"is nil":                func() { s.Register("c", nil) },
		"invalid selector name": func() { s.Register("a b", pick) },
	} {
		func() {
			defer func() {
				if v, _ := recover().(string); !strings.Contains(v, name) {
					t.Errorf("Register panicked with %q, want a panic that contains %q", v, name)
				}
			}()
			register()
		}()
	}
}
