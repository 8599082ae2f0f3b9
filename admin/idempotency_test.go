package admin

import (
	"cmp"
	"errors"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/danielgtaylor/huma/v2"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// sampleBodies holds a valid body for each write that rejects {}, by operation ID.
var sampleBodies = map[string]string{
	"start-supervisor":    `{"name": "other"}`,
	"apply-manifest":      `{"name": "x"}`,
	"start-child":         `{"id": "y", "command": "/bin/true"}`,
	"signal-child":        `{"signal": "SIGHUP"}`,
	"call-child":          `{"type": "t"}`,
	"cast-to-child":       `{"type": "t"}`,
	"call-key":            `{"type": "t"}`,
	"cast-to-key":         `{"type": "t"}`,
	"call-name":           `{"type": "t"}`,
	"cast-to-name":        `{"type": "t"}`,
	"put-name":            `{"supervisor": "x", "child": "x"}`,
	"set-cluster":         `{"fast_failover": "off"}`,
	"rollback-supervisor": `{"revision": 1}`,
	"scale-set":           `{"count": 1}`,
	"create-token":        `{"role": "viewer", "sha256": "` + strings.Repeat("a", 64) + `"}`,
	"import-tokens":       `{"tokens": [{"name": "x", "role": "viewer", "sha256": "` + strings.Repeat("a", 64) + `"}]}`,
	"add-server":          `{"name": "x"}`,
}

// Every write in the OpenAPI document is sent with a key that another request has used. Only a
// route that passes the key on to the replicated state can notice.
func TestEveryWriteHonoursIdempotencyKey(t *testing.T) {
	t.Parallel()
	f, _ := startReal(t, 1)
	f.untilReady()
	const key = keyHeader + ": used"
	f.must(http.StatusCreated, http.MethodPost, "/v1/supervisors", `{"name": "x", "children": [
		{"id": "x", "names": ["x"], "command": "/bin/sleep", "args": ["1000"]}]}`, key)
	parameter := regexp.MustCompile(`\{\w+\}`)
	for path, item := range f.api.huma.OpenAPI().Paths {
		for _, op := range []*huma.Operation{item.Post, item.Put, item.Patch, item.Delete} {
			if op == nil || op.Responses["101"] != nil || op.Extensions["x-supnode-role"] == Viewer {
				continue // tunnels and viewer operations change no state
			}
			if op.OperationID == "upload-bundle" || op.OperationID == "renew-bundle" || op.OperationID == "delete-bundle" {
				continue // idempotent by digest; a replayed outcome could name a bundle that was collected since
			}
			if op.OperationID == "generate-secret" {
				continue // idempotent by value; it answers a used key with a conflict
			}
			if op.OperationID == "renew-certificate" {
				continue // a repeated order only replaces a certificate with a newer one
			}
			if slices.Contains(op.Tags, "backups") {
				continue // a repeated setup or backup is harmless, and the plan of a restore is valid only once
			}
			if slices.Contains(op.Tags, "volumes") {
				continue // they name their copy or node, and a repeated import or move deletes nothing
			}
			if !slices.ContainsFunc(op.Parameters, func(p *huma.Param) bool { return p.Name == keyHeader }) {
				t.Errorf("%s does not declare %s; embed Writing in its input", op.OperationID, keyHeader)
				continue
			}
			target := parameter.ReplaceAllString(path, "x")
			if slices.ContainsFunc(op.Parameters, func(p *huma.Param) bool { return p.Name == "key" && p.Required }) {
				target += "?key=x"
			}
			w := f.ask(op.Method, target, cmp.Or(sampleBodies[op.OperationID], "{}"), key)
			if !regexp.MustCompile(`"code": ?"idempotency_key_reused"`).Match(w.Body.Bytes()) {
				t.Errorf("%s ignored the key, or needs an entry in sampleBodies: %d %s", op.OperationID, w.Code, w.Body)
			}
		}
	}
}

func TestRepeatedWriteReturnsFirstOutcome(t *testing.T) {
	t.Parallel()
	f, _ := startReal(t, 3)
	f.untilReady()
	f.must(http.StatusCreated, http.MethodPost, "/v1/supervisors", `{"name": "x", "children": [{"id": "x", "command": "/bin/sleep", "args": ["1000"]}]}`)
	const checkpoint = "/v1/supervisors/x/children/x/checkpoint"
	for method, body := range map[string]string{http.MethodPut: "old", http.MethodDelete: ""} {
		f.must(http.StatusNoContent, method, checkpoint, body, keyHeader+": "+method)
		f.must(http.StatusNoContent, http.MethodPut, checkpoint, "new")
		f.must(http.StatusNoContent, method, checkpoint, body, keyHeader+": "+method)
		if got := f.ask(http.MethodGet, checkpoint, "").Body.String(); got != "new" {
			t.Errorf("a repeated %s changed the checkpoint to %q", method, got)
		}
	}
	for range 2 {
		s := f.must(http.StatusOK, http.MethodDelete, "/v1/supervisors/x", "", keyHeader+": stop")
		if s["status"] != "stopped" || s["reason"] != "shutdown" || s["strategy"] != "one_for_one" {
			t.Errorf("stop returned %v", s)
		}
		f.must(http.StatusOK, http.MethodPost, "/v1/supervisors/x/resume", "", keyHeader+": resume")
	}
	transfer := func() *httptest.ResponseRecorder {
		return f.ask(http.MethodPost, "/v1/raft/transfer-leadership", "", keyHeader+": transfer")
	}
	var first string
	await.Nil(t, "a follower that has the whole log", func() error {
		w := transfer()
		if first = w.Body.String(); w.Code != http.StatusOK {
			return errors.New(first)
		}
		return nil
	})
	if second := transfer().Body.String(); first != second {
		t.Errorf("the transfer returned %s, and its repetition %s", first, second)
	}
	for range 2 { // n1 serves this API, and removes itself
		f.must(http.StatusNoContent, http.MethodDelete, "/v1/servers/n1", "", keyHeader+": remove")
	}
}

func TestNoLeaderReportsWhetherWriteMayCommit(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	c := newCluster(t, 3, 0, commands)
	c.Join(c.Names()...)
	leader := c.Leader()
	a, g, err := newAPI(memberOf(c.Node(leader)), Options{})
	if err != nil {
		t.Fatal(err)
	}
	f := &testAPI{t: t, handler: g, api: a}
	f.must(http.StatusCreated, http.MethodPost, "/v1/supervisors", `{"name": "x"}`)
	c.CutOff(leader)
	// The first write enters the isolated leader's log. By the second, it has stepped down.
	for _, want := range []bool{true, false} {
		p := f.must(http.StatusServiceUnavailable, http.MethodDelete, "/v1/supervisors/x?timeout=50ms", "")
		if p["code"] != "no_leader" || p["may_commit"] != want {
			t.Errorf("got %v, want may_commit %t", p, want)
		}
	}
}
