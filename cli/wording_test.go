package cli

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/supervisor"
)

func TestOutputExplainsItself(t *testing.T) {
	t.Parallel()
	const starting = `{"name": "shop", "health": {}, "slow_starts": [{"supervisor": "shop", "child": "web", "last_probe": "status 503"}]}`
	for _, c := range []struct{ command, response, want string }{
		{"bundles list", `{"bundles": [{"digest": "sha256:0"}]}`, "USED BY omits earlier revisions"},
		{"status", `{"peers": [{"name": "n2", "up": true, "since": "2026-01-02T03:04:05Z"}]}`, "up since at least 2026-01-02"},
		{"status", `{"hold": "held after a recovery"}`, "recovery   held after a recovery"},
		{"status shop", starting, "last probe of shop/web: status 503"},
		{"status", `{"leader": "n1", "supervisors": [` + starting + `]}`, "last probe of shop/web: status 503"},
		{"schedules history shop/mail", `{"runs": [{"attempt_log": [{"cause": "exit status 1", "output": "KeyError: to\n  ^^^"}]}]}`,
			"exit status 1; output: KeyError: to"},
		{"backups list", `{"repository": "/r", "backups": [{"name": "shop/data", "last": "2026-01-02T03:04:05Z", "duration": "20.5s"}]}`, "03:04:26Z"},
		{"nodes show n1", `{"name": "n1", "restart": {"guardian_version": 4}}`, "keeps running across restarts in place"},
	} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, c.response) }))
		var out bytes.Buffer
		status := new(Program).Run(t.Context(), append(strings.Fields(c.command), "--addr", s.URL), IO{Out: &out, Err: &out})
		s.Close()
		if status != 0 || !strings.Contains(out.String(), c.want) {
			t.Errorf("%s: status %d, want %q in\n%s", c.command, status, c.want, &out)
		}
	}
}

func TestDryRunShortensDigests(t *testing.T) {
	t.Parallel()
	digest := func(digit string) json.RawMessage { return []byte(`"sha256:` + strings.Repeat(digit, 64) + `"`) }
	got := describe.FieldChanges([]supervisor.FieldChange{{Field: "bundle", From: digest("a"), To: digest("b")}}, true)
	if want := `bundle: "sha256:aaaaaaaaaaaa" -> "sha256:bbbbbbbbbbbb"`; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
