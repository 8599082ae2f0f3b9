package supervisor

import (
	"encoding/json"
	"strings"
	"testing"
)

func specOfChild(t *testing.T, child string) (s Spec) {
	t.Helper()
	if err := json.Unmarshal([]byte(`{"name": "shop", "children": [`+child+`]}`), &s); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestChildWithoutIDIsNotCalledATemplate(t *testing.T) {
	s := specOfChild(t, `{"image": "postgres", "network": "private", "aliases": ["pg"], "volumes": ["data:/data"]}`)
	if errs := s.Validate(); len(errs) != 1 || !strings.Contains(errs[0].Message, "needs an id") {
		t.Errorf("got %v", errs)
	}
}

func TestWarningAboutPortAdvisesBraces(t *testing.T) {
	s, errs := specOfChild(t, `{"id": "web", "command": "/bin/web", "port": 8080, "args": ["--port=$PORT"]}`).Prepared()
	if warnings := s.Warnings(); errs != nil || len(warnings) != 1 || !strings.Contains(warnings[0], "write ${PORT}") {
		t.Errorf("got %q and %v", warnings, errs)
	}
}
