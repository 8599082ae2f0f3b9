package warning

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

func TestReplicasWithoutProbeGetAdvice(t *testing.T) {
	const job, web = `"restart": "transient", "ready": {"exit": true}`, `"port": 5000, "publish": 8000`
	for fields, want := range map[string]string{
		job:                  "",
		web:                  "",
		web + `, "count": 2`: "app/a has replicas behind a published port",
		web + `, "count": 2, "ready": {"tcp": "127.0.0.1:${PORT}"}`: "",
		web + `, "count": 2, "route": "a.test"`:                     "",
	} {
		var spec sup.Spec
		text := `{"name": "app", "restart_intensity": {"exceeded": "wait"}, "children": [{"id": "a", "command": "/a", ` + fields + `}]}`
		if err := json.Unmarshal([]byte(text), &spec); err != nil {
			t.Fatal(err)
		}
		prepared := spec.WithDefaults()
		messages, _ := Split(Of(&spec, &prepared, time.Time{}))
		if got := strings.Join(messages, "\n"); !strings.HasPrefix(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", fields, got, want)
		}
		if strict := Strict(&spec, &prepared, time.Time{}); len(strict) > 0 {
			t.Errorf("%s: validate --strict would fail with %v", fields, strict)
		}
	}
}
