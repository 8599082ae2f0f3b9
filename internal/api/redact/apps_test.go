package redact

import (
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

func TestMessagesNameNoHiddenApp(t *testing.T) {
	hides := func(app sup.Name) bool { return app == "blog" }
	for text, want := range map[string]string{
		"port 80 is used by blog/web.1; choose another": "port 80 is used by another app; choose another",
		"blog/a/b, blog/* and shop/web.":                "another app, another app and shop/web.",
		"cannot open /srv/blog/web or shop/blog/web":    "cannot open /srv/blog/web or shop/blog/web",
		"cannot pull hub.test/blog/web":                 "cannot pull hub.test/blog/web",
	} {
		shared := &sup.Problem{Supervisor: "blog/sub", Child: "web", Detail: text, Errors: []sup.FieldError{{Message: text}}}
		p := shared
		OtherApps(&p, hides)
		if p.Detail != want || p.Errors[0].Message != want || p.Supervisor != "" || p.Child != "" {
			t.Errorf("%q became %+v, want %q", text, *p, want)
		}
		if shared.Detail != text || shared.Errors[0].Message != text {
			t.Errorf("the original has changed: %+v", *shared)
		}
	}
}
