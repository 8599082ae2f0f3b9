package admin

import (
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
)

func TestEveryOperationAcceptsTimeout(t *testing.T) {
	t.Parallel()
	f := newTestAPI(t)
	if len(f.api.routes) < 50 {
		t.Fatalf("only %d operations were found", len(f.api.routes))
	}
	wildcard := regexp.MustCompile(`\{.*?\}`)
	for pattern, to := range f.api.routes {
		method, path, _ := strings.Cut(wildcard.ReplaceAllString(pattern, "x"), " ")
		if p := to.check(httptest.NewRequest(method, path+"?timeout=1m", nil)); p != nil {
			t.Errorf("%s: %v", pattern, p)
		}
		if to.schema != nil {
			continue // a missing body is reported first
		}
		if w := f.ask(method, path+"?timeout=soon", ""); !strings.Contains(w.Body.String(), "invalid timeout") {
			t.Errorf("%s ignores an invalid timeout: %d %s", pattern, w.Code, w.Body)
		}
	}
}
