package actor

import (
	"reflect"
	"sync"

	"github.com/supnode/supnode/internal/actors/stored"
)

// A ref compares equal only to those that are bound to the same node. A System therefore binds each ref
// that it hands to an application: in a message, a reply, an argument or a checkpoint.

var refType = reflect.TypeFor[Ref]()

// refHolders caches the results of holdsRefs.
var refHolders sync.Map

// holdsRefs reports whether a value of type t can have a Ref in its exported fields or its elements.
func holdsRefs(t reflect.Type) bool {
	if holds, ok := refHolders.Load(t); ok {
		return holds.(bool)
	}
	holds := reachesRef(t, map[reflect.Type]bool{})
	refHolders.Store(t, holds)
	return holds
}

func reachesRef(t reflect.Type, seen map[reflect.Type]bool) bool {
	if t == refType || seen[t] {
		return t == refType
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return reachesRef(t.Elem(), seen)
	case reflect.Map:
		return reachesRef(t.Key(), seen) || reachesRef(t.Elem(), seen)
	case reflect.Struct:
		for f := range t.Fields() {
			if isTransferred(f) && reachesRef(f.Type, seen) {
				return true
			}
		}
	}
	return false
}

func isTransferred(f reflect.StructField) bool {
	return (f.IsExported() || f.Anonymous) && f.Tag.Get("json") != "-"
}

// bindDecoded binds the refs within the value that into points to, which has just been decoded.
func (s *System) bindDecoded(into any) {
	binder{s, map[stored.Referent]bool{}}.bind(reflect.ValueOf(into))
}

// bindReply is like bindDecoded for the reply to m.
func (s *System) bindReply(m Message, into any) {
	if m.def.replyHoldsRefs {
		s.bindDecoded(into)
	}
}

// bound returns m with the refs in its value bound. If the value was not decoded, the sender shares what its
// pointers, slices and maps refer to, so the refs there stay as they are.
func (s *System) bound(m Message, decoded bool) Message {
	if m.def.holdsRefs && m.Value != nil {
		b := binder{sys: s}
		if decoded {
			b.seen = map[stored.Referent]bool{}
		}
		m.Value = b.boundCopy(reflect.ValueOf(m.Value)).Interface()
	}
	return m
}

// A binder binds the refs within one value.
type binder struct {
	sys *System
	// seen is nil unless the value was decoded. UnmarshalJSON and MigrateState can create cycles.
	seen map[stored.Referent]bool
}

// follows reports whether to visit what v, a pointer, slice or map, refers to. It does so at most once.
func (b binder) follows(v reflect.Value) bool {
	r := stored.ReferentOf(v)
	if b.seen == nil || b.seen[r] {
		return false
	}
	b.seen[r] = true
	return true
}

func (b binder) boundCopy(v reflect.Value) reflect.Value {
	if !holdsRefs(v.Type()) {
		return v
	}
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	b.bind(copied)
	return copied
}

func (b binder) bind(v reflect.Value) {
	switch {
	case !v.IsValid() || !holdsRefs(v.Type()):
	case v.Type() == refType:
		if v.CanSet() {
			b.sys.adopt(v.Addr().Interface().(*Ref))
		}
	case v.Kind() == reflect.Struct:
		for f, field := range v.Fields() {
			if isTransferred(f) {
				b.bind(field)
			}
		}
	case v.Kind() == reflect.Array, v.Kind() == reflect.Slice && b.follows(v):
		for i := range v.Len() {
			b.bind(v.Index(i))
		}
	case v.Kind() == reflect.Pointer && b.follows(v):
		b.bind(v.Elem())
	case v.Kind() == reflect.Map && v.CanInterface() && b.follows(v):
		for _, key := range v.MapKeys() {
			value := b.boundCopy(v.MapIndex(key))
			v.SetMapIndex(key, reflect.Value{})
			v.SetMapIndex(b.boundCopy(key), value)
		}
	}
}

// adopt binds r to s, unless it belongs to a client, whose cluster may be another one.
func (s *System) adopt(r *Ref) {
	if sl, ok := r.Place().(*slot); !ok || sl.sys != s && !sl.sys.o.External {
		*r = s.Bind(*r)
	}
}
