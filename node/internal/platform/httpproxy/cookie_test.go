package httpproxy

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
)

func makeSticky(t *Table) {
	t.Trusted = []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}
	t.Routes = map[string]Route{"plain.test/": {Cookie: "plain", CookiePath: "/"}, "shop.test/api": {Cookie: "api", CookiePath: "/api"}}
}

func TestCookieIsSetOnlyWhenItChanges(t *testing.T) {
	r := start(t, 1, func(w http.ResponseWriter, q *http.Request) {
		w.Header().Set("Set-Cookie", "app=1")
		if q.Header.Get("Upgrade") != "" {
			w.Header().Set("Connection", "Upgrade")
			w.Header().Set("Upgrade", "websocket")
			w.WriteHeader(http.StatusSwitchingProtocols)
		}
	}, makeSticky)
	value := r.replicas[1]
	plain := "plain=" + value + "; Path=/; HttpOnly; "
	for _, c := range []struct {
		url    string
		header http.Header
		want   []string
	}{
		{"http://plain.test/a/b", nil, []string{plain + "SameSite=Lax"}},
		{"http://plain.test/", http.Header{"Cookie": {`json={"a"}; plain=` + value}}, nil},
		{"http://plain.test/", http.Header{"Cookie": {"plain=old; api=" + value}}, []string{plain + "SameSite=Lax"}},
		{"http://plain.test/", http.Header{"X-Forwarded-Proto": {"https"}}, []string{plain + "Secure; SameSite=None"}},
		{"http://plain.test/", http.Header{"Connection": {"Upgrade"}, "Upgrade": {"websocket"}}, []string{plain + "SameSite=Lax"}},
		{"https://shop.test/api/a", nil, []string{"api=" + value + "; Path=/api; HttpOnly; Secure; SameSite=None"}},
	} {
		q, _ := http.NewRequest("GET", c.url, nil)
		q.Header = c.header
		res, err := r.client.Do(q)
		if err != nil {
			t.Fatal(err)
		}
		res.Body.Close()
		if got := res.Header["Set-Cookie"]; !slices.Equal(got, append([]string{"app=1"}, c.want...)) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestStaleConnectionDoesNotMoveAVisitor(t *testing.T) {
	var previous atomic.Value
	r := start(t, 2, func(w http.ResponseWriter, q *http.Request) {
		if previous.Swap(q.RemoteAddr) == q.RemoteAddr {
			panic(http.ErrAbortHandler)
		}
		fmt.Fprint(w, q.Context().Value(http.LocalAddrContextKey))
	}, makeSticky)
	for range 6 {
		r.expect(r.do("GET", "http://plain.test/", "", "Cookie", "plain="+r.replicas[1]), "200 "+r.replicas[1])
	}
}
