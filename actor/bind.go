package actor

import (
	"reflect"
	"sync"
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
func (s *System) bindDecoded(into any) { s.bindWithin(reflect.ValueOf(into), true) }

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
		m.Value = s.boundCopy(reflect.ValueOf(m.Value), decoded).Interface()
	}
	return m
}

func (s *System) boundCopy(v reflect.Value, decoded bool) reflect.Value {
	if !holdsRefs(v.Type()) {
		return v
	}
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	s.bindWithin(copied, decoded)
	return copied
}

func (s *System) bindWithin(v reflect.Value, decoded bool) {
	if v.IsValid() && v.Kind() == reflect.Pointer && decoded {
		v = v.Elem()
	}
	switch {
	case !v.IsValid() || !holdsRefs(v.Type()):
	case v.Type() == refType:
		if v.CanSet() {
			s.adopt(v.Addr().Interface().(*Ref))
		}
	case v.Kind() == reflect.Struct:
		for f, field := range v.Fields() {
			if isTransferred(f) {
				s.bindWithin(field, decoded)
			}
		}
	case v.Kind() == reflect.Array, v.Kind() == reflect.Slice && decoded:
		for i := range v.Len() {
			s.bindWithin(v.Index(i), decoded)
		}
	case v.Kind() == reflect.Pointer && decoded:
		s.bindWithin(v, decoded)
	case v.Kind() == reflect.Map && decoded && v.CanInterface():
		for _, key := range v.MapKeys() {
			value := s.boundCopy(v.MapIndex(key), decoded)
			v.SetMapIndex(key, reflect.Value{})
			v.SetMapIndex(s.boundCopy(key, decoded), value)
		}
	}
}

// adopt binds r to s, unless it belongs to a client, whose cluster may be another one.
func (s *System) adopt(r *Ref) {
	if sl, ok := r.Place().(*slot); !ok || sl.sys != s && !sl.sys.o.External {
		*r = s.Bind(*r)
	}
}
