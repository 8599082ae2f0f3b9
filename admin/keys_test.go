package admin

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/actor/entity"
	"github.com/supnode/supnode/node"
)

func TestMessageToAKeyCreatesIt(t *testing.T) {
	t.Parallel()
	visits := entity.New[int]("visits")
	visits.OnCall(actor.DefineCall[int, string]("visit"), func(tx *entity.Tx[int], n int) (string, error) {
		tx.State += n
		return fmt.Sprint(tx.Key(), " ", tx.State), nil
	})
	visits.OnCast(actor.DefineCast[int]("pass"), func(tx *entity.Tx[int], n int) error { tx.State += n; return nil })
	f, _ := startReal(t, 1, func(c *node.Config) {
		c.Behaviors = actor.NewRegistry()
		c.Behaviors.Register(visits)
	})
	f.untilReady()
	f.must(http.StatusCreated, http.MethodPost, "/v1/supervisors",
		`{"name": "pages", "strategy": "simple_one_for_one", "child_template": {"behavior": "visits"}}`)
	const call, cast = "/v1/supervisors/pages/call?key=", "/v1/supervisors/pages/cast?key="
	const visit = `{"type": "visit", "value": 1, "timeout": "1m"}`
	for i, key := range []string{"home", "child_1", "../a b&c=ü", strings.Repeat("/", 93)} {
		want := key + " 1"
		if i%2 == 0 {
			f.must(http.StatusAccepted, http.MethodPost, cast+url.QueryEscape(key), `{"type": "pass", "value": 10}`)
			want = key + " 11"
		}
		for range 2 {
			answer := f.must(http.StatusOK, http.MethodPost, call+url.QueryEscape(key), visit, fmt.Sprint(keyHeader, ": ", i))
			if got := answer["reply"]; got != want {
				t.Errorf("the reply is %q, want %q", got, want)
			}
		}
	}
	for _, key := range []string{"", strings.Repeat("%2F", 94)} {
		if w := f.ask(http.MethodPost, call+key, visit); w.Code/100 != 4 || !strings.Contains(w.Body.String(), "key") {
			t.Errorf("the key %q: %d %s, want a refusal", key, w.Code, w.Body)
		}
	}
	f.must(http.StatusNotFound, http.MethodPost, "/v1/supervisors/none/call?key=a", visit)

	f.must(http.StatusCreated, http.MethodPost, "/v1/supervisors", `{"name": "jobs", "strategy": "simple_one_for_one",
		"child_template": {"behavior": "exec", "args": [{"command": "/bin/sleep", "args": ["60"]}]}}`)
	w := f.ask(http.MethodPost, "/v1/supervisors/jobs/call?key=a", visit)
	if !strings.Contains(w.Body.String(), "not_an_actor") {
		t.Errorf("a call to the key of a command: %d %s, want not_an_actor", w.Code, w.Body)
	}
	f.must(http.StatusNotFound, http.MethodGet, "/v1/supervisors/jobs/children/a", "")
}
