package stored

import (
	"fmt"
	"reflect"
)

// CheckMethods returns an error if the type of state has a method StateVersion or MigrateState that would
// not be called, or whose result would be lost.
func CheckMethods(state any) error {
	t := ZeroDefaults(state).of
	if t == nil || t.Kind() == reflect.Interface {
		return nil
	}
	p := reflect.PointerTo(t)
	if p.NumMethod() == 0 {
		return nil
	}
	if _, has := p.MethodByName("StateVersion"); has && !p.Implements(reflect.TypeFor[versioned]()) {
		return fmt.Errorf("%s has a method StateVersion with the wrong signature; declare it as StateVersion() int", t)
	}
	const declaration = "declare it as func (*%s) MigrateState(from int, old json.RawMessage) error"
	if _, has := p.MethodByName("MigrateState"); has && !p.Implements(reflect.TypeFor[migrator]()) {
		return fmt.Errorf("%s has a method MigrateState with the wrong signature; "+declaration, t, t.Name())
	}
	if migratesCopy(t) {
		return fmt.Errorf("the method MigrateState of %s has a value receiver, so it changes only a copy; "+declaration, t, t.Name())
	}
	return nil
}

// migratesCopy reports whether MigrateState gets a copy of a value of type t. A copy of a map, or of an
// embedded pointer that supplies the method, still refers to the original.
func migratesCopy(t reflect.Type) bool {
	migrates := reflect.TypeFor[migrator]()
	if !t.Implements(migrates) || t.Kind() == reflect.Map {
		return false
	}
	for i := 0; t.Kind() == reflect.Struct && i < t.NumField(); i++ {
		if f := t.Field(i); f.Anonymous && f.Type.Implements(migrates) {
			return f.Type.Kind() != reflect.Pointer && migratesCopy(f.Type)
		}
	}
	return true
}
