package httpclient

import (
	"net/http"
	"slices"
	"testing"

	"github.com/supnode/supnode/supervisor"
)

func TestErrorsOfOlderNodesGetAKind(t *testing.T) {
	p := problemOf("", &http.Response{}, []byte(`{"code": "invalid_spec", "errors": [{"message": "unknown field \"x\""},
		{"message": "unknown parameter \"y\""}, {"message": "too large"}, {"message": "reworded", "kind": "unknown_field"}]}`))
	var got []supervisor.FieldErrorKind
	for _, e := range p.FieldErrors() {
		got = append(got, e.Kind)
	}
	if want := []supervisor.FieldErrorKind{supervisor.UnknownField, supervisor.UnknownParameter, "", supervisor.UnknownField}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
