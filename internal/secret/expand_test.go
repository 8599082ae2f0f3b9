package secret

import (
	"net/url"
	"strings"
	"testing"
)

func TestExpandEscapesOnlyInsideURLs(t *testing.T) {
	values := map[string]string{"P": "a/b +c", "HOST": "db:5432", "URL": "redis://:x@r/0", "AGAIN": "${P}"}
	for text, want := range map[string]string{
		"postgres://u:${P}@${HOST}/shop":           "postgres://u:a%2Fb%20%2Bc@db:5432/shop",
		"jdbc:mysql://${HOST}?u=a@b&password=${P}": "jdbc:mysql://db:5432?u=a@b&password=a%2Fb%20%2Bc",
		"smtp://me@example.com:${P}@mail":          "smtp://me@example.com:a%2Fb%20%2Bc@mail",
		"amqp://:${P}@a,amqp://:${P}@b":            "amqp://:a%2Fb%20%2Bc@a,amqp://:a%2Fb%20%2Bc@b",
		"u:${P}@tcp(db)/shop":                      "u:a/b +c@tcp(db)/shop",
		"${URL}?pool=5":                            "redis://:x@r/0?pool=5",
		"$${P} $P ${OTHER} $${OTHER} ${AGAIN} ${P": "${P} $P ${OTHER} $${OTHER} ${P} ${P",
	} {
		if got, err := Expand(text, values); got != want || err != nil {
			t.Errorf("%s: got %q (%v), want %q", text, got, err, want)
		}
	}
	if _, err := Expand("${P}${P}${P}", map[string]string{"P": strings.Repeat("x", 64<<10)}); err == nil {
		t.Error("a value that no process can receive was accepted")
	}
}

func FuzzExpandedURLKeepsItsPassword(f *testing.F) {
	for _, password := range []string{"a#b", "why?", "%s123", "a@b/c=", "*&%^#", "a b+c:d", "%41", "pä\nss", "${P}"} {
		f.Add(password)
	}
	f.Fuzz(func(t *testing.T, password string) {
		password = password[:min(len(password), 1000)]
		text, _ := Expand("postgres://u:${P}@db/shop?key=${P}", map[string]string{"P": password})
		u, err := url.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := u.User.Password(); got != password || u.Query().Get("key") != password || u.Host != "db" {
			t.Errorf("%q became %s", password, text)
		}
	})
}
