package fsm

import (
	"reflect"
	"slices"
)

import sup "github.com/supnode/supnode/supervisor"

// policyFields are the fields of a child spec that change without a restart.
var policyFields = childFields(func(tag reflect.StructTag) bool { return tag.Get("change") == "set" })

// adoptPolicies gives existing children the policyFields of a manifest.
func (tx *txn) adoptPolicies(sv *supervisor, specs []sup.ChildSpec) {
	tx.editRollout(sv).Adopted = true
	for i := range specs {
		c := sv.children.Get(specs[i].ID)
		if c == nil {
			continue
		}
		current, next := reflect.ValueOf(c.Spec).Elem(), reflect.ValueOf(&specs[i]).Elem()
		// Most children set none of these fields in either spec, and need no new spec.
		if !slices.ContainsFunc(policyFields, func(f int) bool { return !current.Field(f).IsZero() || !next.Field(f).IsZero() }) {
			continue
		}
		spec := *c.ownSpec()
		for _, f := range policyFields {
			reflect.ValueOf(&spec).Elem().Field(f).Set(next.Field(f))
		}
		// A running command cannot gain or lose an assigned PORT. After such a change, only the child's
		// replacement gets the new fields.
		if spec.AssignsPort() == c.Spec.AssignsPort() {
			tx.storeSpec(sv, c, &spec)
		}
	}
}
