package httpproxy

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/supnode/supnode/node/internal/platform/certs"
	"github.com/supnode/supnode/test/expect"
)

func basic(credentials string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(credentials))
}

// newPasswords has the users anna and bob, whose password is a hash.
func newPasswords(t testing.TB, version int64) *Passwords {
	hash, _ := bcrypt.GenerateFromPassword([]byte("hashed"), bcrypt.MinCost)
	p, err := NewPasswords("cluster", "users", version, fmt.Appendf(nil, "anna:plain\nbob:%s\n", hash))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// withRoute gives plain.test/ and shop.test/api the same rules.
func withRoute(route Route) func(*Table) {
	return func(t *Table) { t.Routes = map[string]Route{"plain.test/": route, "shop.test/api": route} }
}

func withPassword(p *Passwords) func(*Table) {
	return withRoute(Route{Guard: Guard{Rules: "password", NeedsPassword: true, Passwords: p}})
}

// fetch returns a response with its body, which the client does not decompress.
func (r *rig) fetch(method, url string, header ...string) (*http.Response, string) {
	r.t.Helper()
	q, _ := http.NewRequest(method, url, nil)
	q.Header.Set("Accept-Encoding", "identity")
	for i := 0; i < len(header); i += 2 {
		q.Header.Set(header[i], header[i+1])
	}
	res, err := r.client.Do(q)
	expect.NoError(r.t, err)
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	expect.NoError(r.t, err)
	return res, string(body)
}

// login returns the cookie of a new session, as a client sends it.
func (r *rig) login(url, credentials string) string {
	r.t.Helper()
	res, _ := r.fetch("GET", url, "Authorization", basic(credentials))
	cookie, _, _ := strings.Cut(res.Header.Get("Set-Cookie"), ";")
	if res.StatusCode != http.StatusOK || cookie == "" {
		r.t.Fatalf("the login as %s got %s and the cookie %q, want 200 and a session", credentials, res.Status, cookie)
	}
	return cookie
}

func showCredentials(w http.ResponseWriter, r *http.Request) {
	fmt.Fprintf(w, "app %q %q", r.Header["Authorization"], r.Header["Cookie"])
}

func TestPasswordAdmitsOnlyItsUsersAndStaysAtTheNode(t *testing.T) {
	r := start(t, 1, showCredentials, withPassword(newPasswords(t, 1)))
	const url = "http://plain.test/"
	for _, wrong := range []string{"", basic("anna:hashed"), basic("bob:plain"), basic("anna:"), basic(":"), "Bearer plain"} {
		r.expect(r.do("GET", url, "", "Authorization", wrong), "401 this site requires")
	}
	for _, right := range []string{"anna:plain", "bob:hashed"} {
		cookie := r.login(url, right)
		r.expect(r.do("GET", url, "", "Authorization", basic(right)), "200 app [] []")
		r.expect(r.do("GET", url, "", "Authorization", basic(right), "Cookie", cookie), "200 app [] []")
		r.expect(r.do("GET", url, "", "Authorization", "Bearer x", "Cookie", `a="1 2"; `+cookie+"; b=2"),
			`200 app ["Bearer x"] ["a=\"1 2\"; b=2"]`)
		r.expect(r.do("GET", url, "", "Authorization", basic("anna:app"), "Cookie", cookie), `200 app ["Basic `)
		r.expect(r.do("GET", "https://shop.test/api", "", "Cookie", cookie), "401 ") // another host
	}
	res, _ := r.fetch("GET", "https://shop.test/api", "Authorization", basic("anna:plain"))
	r.expect(res.Header.Get("Set-Cookie"), "HttpOnly; SameSite=Lax; Secure")
}

func TestSessionEndsWithARotationOrItsLifetime(t *testing.T) {
	p, now := newPasswords(t, 1), time.Now()
	request := func(cookie string) *http.Request { return &http.Request{Header: http.Header{"Cookie": {cookie}}} }
	cookie, _, _ := strings.Cut(p.newCookie(p.digest("anna", "plain"), "a.test", now, true), ";")
	if _, ok := p.session(request(cookie), "a.test", now); !ok {
		t.Error("a new session is invalid")
	}
	if _, ok := p.session(request(cookie), "a.test", now.Add(sessionLifetime)); ok {
		t.Error("a session outlives its lifetime")
	}
	rotated := *p
	rotated.Key = newPasswords(t, 2).Key
	if _, ok := rotated.session(request(cookie), "a.test", now); ok {
		t.Error("a session outlives its version of the secret")
	}
}

func FuzzSession(f *testing.F) {
	p, now := newPasswords(f, 1), time.Now()
	valid, _, _ := strings.Cut(p.newCookie(digest{}, "a.test", now, false), ";")
	_, value, _ := strings.Cut(valid, "=")
	f.Add("a=b; " + valid)
	f.Add(valid[:len(valid)-2] + "AA")
	f.Fuzz(func(t *testing.T, line string) {
		r := &http.Request{Header: http.Header{"Cookie": {line}}}
		if _, ok := p.session(r, "a.test", now); ok && !strings.Contains(line, value) {
			t.Errorf("the forged cookie %q is valid", line)
		}
		if removeSessions(r.Header); len(r.CookiesNamed(sessionPrefix+p.ID)) > 0 {
			t.Errorf("removeSessions(%q) leaves %q", line, r.Header["Cookie"])
		}
	})
}

func TestOpenRouteOfTheSameHostGetsNoPassword(t *testing.T) {
	p := newPasswords(t, 1)
	r := start(t, 1, showCredentials, withPassword(p), func(t *Table) {
		t.Hosts["plain.test"] = &Host{Paths: []string{"/", "/hooks"}, Certificate: certs.Lazy(nil), Passwords: []*Passwords{p}}
	})
	cookie := r.login("http://plain.test/", "bob:hashed")
	r.expect(r.do("GET", "http://plain.test/hooks", "", "Authorization", basic("bob:hashed"), "Cookie", cookie), "200 app [] []")
	r.expect(r.do("GET", "http://plain.test/hooks", "", "Authorization", basic("hook:own"), "Cookie", cookie), `200 app ["Basic `)
	r.expect(r.do("GET", "http://plain.test/hooks/../admin", ""), "400 ")
}

func TestGuessesAreLimitedButSessionsPass(t *testing.T) {
	r := start(t, 1, showCredentials, withPassword(newPasswords(t, 1)), func(t *Table) { t.Trusted = loopback })
	const url = "http://plain.test/"
	from := func(client, credentials string) string {
		return r.do("GET", url, "", "X-Forwarded-For", client, "Authorization", basic(credentials))
	}
	cookie := r.login(url, "anna:plain")
	for range 2 * maxGuesses { // an outdated password is one guess
		r.expect(from("2001:db8::1", "anna:outdated"), "401 ")
	}
	answers := make(chan string, 3*maxGuesses)
	var guessers sync.WaitGroup
	for i := range cap(answers) {
		guessers.Go(func() { answers <- from(fmt.Sprint("2001:db8::", i), fmt.Sprint([]string{"anna:", "bob:"}[i%2], i)) })
	}
	guessers.Wait()
	close(answers)
	judged := 0
	for answer := range answers {
		judged += strings.Count(answer, "401 ")
	}
	if judged != maxGuesses-1 {
		t.Errorf("%d concurrent guesses were judged, want %d", judged, maxGuesses-1)
	}
	r.expect(from("2001:db8::1", "anna:plain"), "429 ")
	r.expect(from("2001:db8:1::1", "anna:plain"), "200 ")
	r.expect(r.do("GET", url, "", "X-Forwarded-For", "2001:db8::1", "Cookie", cookie), "200 ")
}

func TestGuessesAreForgotten(t *testing.T) {
	p := newPasswords(t, 1)
	synctest.Test(t, func(t *testing.T) {
		l, who := newLogins(), guesserOf(p, netip.MustParseAddr("192.0.2.1"))
		for i := range maxGuesses {
			l.decide(p, who, digest{byte(i)}, false)
		}
		before := l.isThrottled(who)
		time.Sleep(guessWindow)
		if !before || l.isThrottled(who) {
			t.Errorf("throttled = %t, and after a minute %t, want true and false", before, l.isThrottled(who))
		}
		for i := range maxGuessers + 1 {
			l.decide(p, guesser{secret: fmt.Sprint(i)}, digest{}, false)
		}
		if len(l.guesses) > maxGuessers {
			t.Errorf("%d clients are remembered, want at most %d", len(l.guesses), maxGuessers)
		}
	})
}

func TestRulesApplyInOrder(t *testing.T) {
	office, admin := []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}, []netip.Prefix{netip.MustParsePrefix("192.0.2.1/32")}
	route := Route{Guard: Guard{
		Rules: "all", Allow: office, Maintenance: &Maintenance{Message: "<b>soon</b>", Allow: admin},
		NeedsPassword: true, Passwords: newPasswords(t, 1),
	}}
	r := start(t, 1, showCredentials, withRoute(route), func(t *Table) { t.Trusted, t.Routes["new.test/"] = loopback, route })
	r.expect(r.do("GET", "http://new.test/.well-known/acme-challenge/token", ""), "200 token.thumb")
	r.expect(r.do("GET", "http://shop.test/api", ""), "308 https://shop.test")
	for client, want := range map[string]string{
		"198.51.100.7":            "403 the address 198.51.100.7 is not allowed",
		"192.0.2.1, 198.51.100.7": "403 the address 198.51.100.7",
		"198.51.100.7:4711":       "403 the address 198.51.100.7",
		"192.0.2.9":               "503 <b>soon</b>\n",
		"::ffff:192.0.2.1":        "401 ",
	} {
		r.expect(r.do("GET", "https://shop.test/api", "", "X-Forwarded-For", client), want)
	}
	res, body := r.fetch("GET", "https://shop.test/api", "X-Forwarded-For", "192.0.2.9", "Accept", "text/html,*/*")
	r.expect(body, "<p>&lt;b&gt;soon&lt;/b&gt;</p>")
	r.expect(fmt.Sprint(res.Header["Retry-After"], res.Header["Cache-Control"], res.Header["Content-Type"]),
		"[120] [private, no-store] [text/html; charset=utf-8]")
	for len(r.outcomes) > 0 {
		if o := <-r.outcomes; o.Failed {
			t.Errorf("a refusal with status %d counts as a failure of the route", o.Status)
		}
	}

	untrusting := start(t, 1, showCredentials, withRoute(Route{Guard: Guard{Rules: "allow", Allow: office}}))
	r.expect(untrusting.do("GET", "http://plain.test/", "", "X-Forwarded-For", "192.0.2.1", "X-Real-Ip", "192.0.2.1"), "403 ")
}

func TestRouteWithoutItsPasswordsIsClosed(t *testing.T) {
	t.Parallel()
	r := start(t, 1, showCredentials, withPassword(nil))
	r.expect(r.do("GET", "http://plain.test/", "", "Authorization", basic("anna:plain")), "503 ")
}

func TestHeadersReplaceThoseOfTheAppAndOfPages(t *testing.T) {
	headers := NewHeaders(map[string]string{
		"x-frame-options": "DENY", "Server": "", "Date": "", "Cache-Control": `Public, max-age=9, S-MaxAge=99, no-cache="a,public"`,
	})
	r := start(t, 1, func(w http.ResponseWriter, _ *http.Request) {
		w.Header()["X-Frame-Options"], w.Header()["Server"] = []string{"a", "b"}, []string{"app"}
		w.Header().Set("CDN-Cache-Control", "max-age=99")
		w.WriteHeader(http.StatusEarlyHints)
		http.Error(w, "the app's own", http.StatusBadGateway)
	}, withRoute(Route{Headers: headers, Guard: Guard{Rules: "password", NeedsPassword: true, Passwords: newPasswords(t, 1)}}))
	show := func(res *http.Response, body string) string {
		h := res.Header
		return fmt.Sprint(h["X-Frame-Options"], h["Server"], h["Date"], h["Cdn-Cache-Control"], h["Cache-Control"], " ", body)
	}
	r.expect(show(r.fetch("GET", "http://plain.test/", "Authorization", basic("anna:plain"), "Accept", "text/html")),
		`[DENY] [] [] [] [private, max-age=9, no-cache="a,public"] the app's own`)
	r.expect(show(r.fetch("GET", "http://plain.test/", "Accept", "text/html")), `[DENY] [] [] [] [private, no-store] <!DOCTYPE html>`)
}
