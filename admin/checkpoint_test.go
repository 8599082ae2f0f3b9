package admin

import (
	"bytes"
	"net/http"
	"strings"
	"testing"

	"github.com/supnode/supnode/fsm"
)

// GET returns exactly the bytes that were PUT, regardless of their content type.
func TestCheckpointIsOpaqueBytes(t *testing.T) {
	t.Parallel()
	f := newTestAPI(t)
	const at = "/v1/supervisors/pool/children/w1/checkpoint"
	f.must(http.StatusCreated, http.MethodPost, "/v1/supervisors", `{"name": "pool", "children": [{"id": "w1", "behavior": "exec", "args": [{"command": "/bin/sleep"}]}]}`)
	if w := f.ask(http.MethodGet, at, ""); w.Code != http.StatusNoContent {
		t.Errorf("before the first checkpoint: %d %s", w.Code, w.Body)
	}
	for _, state := range []string{`{"n": 1}`, "plain\x00\xff bytes", "", strings.Repeat("x", fsm.MaxCheckpoint)} {
		if w := f.ask(http.MethodPut, at, state); w.Code != http.StatusNoContent {
			t.Errorf("put %.20q: %d %s", state, w.Code, w.Body)
		}
		if w := f.ask(http.MethodGet, at, ""); w.Code != http.StatusOK || !bytes.Equal(w.Body.Bytes(), []byte(state)) || w.Header().Get("Content-Type") != octets {
			t.Errorf("get %.20q: %d %.20q %s", state, w.Code, w.Body, w.Header())
		}
	}
	if w := f.ask(http.MethodPut, at, strings.Repeat("x", fsm.MaxCheckpoint+1)); w.Code != http.StatusRequestEntityTooLarge {
		t.Errorf("too large: %d %s", w.Code, w.Body)
	}
	if w := f.ask(http.MethodPut, "/v1/supervisors/pool/children/w2/checkpoint", "x"); w.Code != http.StatusNotFound {
		t.Errorf("unknown child: %d %s", w.Code, w.Body)
	}
	if w := f.ask(http.MethodDelete, at, ""); w.Code != http.StatusNoContent {
		t.Errorf("delete: %d %s", w.Code, w.Body)
	}
	if w := f.ask(http.MethodGet, at, ""); w.Code != http.StatusNoContent {
		t.Errorf("after that: %d %s", w.Code, w.Body)
	}
}
