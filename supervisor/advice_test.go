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
	switch warnings := s.Warnings(); {
	case errs != nil:
		t.Errorf("Prepared() returned the errors %v, want none", errs)
	case len(warnings) != 1 || !strings.Contains(warnings[0], "write ${PORT}"):
		t.Errorf(`Warnings() = %q, want one that says "write ${PORT}"`, warnings)
	}
}

func TestTranslationOfRestartNoDrawsNoWarning(t *testing.T) {
	s, errs := specOfChild(t, `{"id": "web", "command": "/bin/web", "restart": "transient", "max_retries": 0, "backoff": {}}`).Prepared()
	if warnings := s.Warnings(); errs != nil || len(warnings) > 0 {
		t.Errorf("got %q and %v", warnings, errs)
	}
}

func TestErrorOfATemplateNamesTheFieldAsWritten(t *testing.T) {
	var s Spec
	manifest := `{"name": "shop", "strategy": "simple_one_for_one", "child_template": {"command": "/bin/true", "volumes": ["data"]}}`
	if err := json.Unmarshal([]byte(manifest), &s); err != nil {
		t.Fatal(err)
	}
	if _, errs := s.Prepared(); len(errs) != 1 || errs[0].Location != "child_template.volumes" {
		t.Errorf("got %v", errs)
	}
}
