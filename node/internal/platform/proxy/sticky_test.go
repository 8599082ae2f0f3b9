package proxy

import (
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// stickyPool returns the pool of a sticky route. A replica is written as its node and version, such as a1, and is
// unready if a question mark follows.
func stickyPool(key, replicas string) *pool {
	r := fsm.Route{Host: "shop.test", Path: "/", StickyKey: key}
	for _, text := range strings.Fields(replicas) {
		b := backendOn(sup.NodeName(text[:1]), sup.ChildID(text[:1]), !strings.HasSuffix(text, "?"))
		b.Version = uint64(text[1])
		r.Backends = append(r.Backends, b)
	}
	c := &Config{Services: fsm.Services{Routes: []fsm.Route{r}}}
	return newTable(c, func(Listener) *account { return nil }).routes[r.Name()].pool
}

func firstChoice(p *pool, cookie string, avoided sup.NodeName) string {
	for b := range p.candidatesFor(cookie, func(n sup.NodeName) bool { return n == avoided }) {
		return string(b.Node)
	}
	return ""
}

func TestVisitorMovesOnlyIfItMustAndPrefersItsVersion(t *testing.T) {
	before := stickyPool("key", "a1 b1 c1")
	for _, c := range []struct{ replicas, avoided, want string }{
		{"c1 b1 a1 d1", "", "a"},
		{"a1 b2 c2", "", "a"},
		{"b1 c1", "", "bc"},
		{"a2 b2 c1", "", "c"},
		{"a2 b2 c2", "", "abc"},
		{"a1? b1 c2", "", "b"},
		{"a1? b1? c2", "", "c"},
		{"a1 b1 c2", "a", "b"},
		{"b1 c2", "b", "c"},
		{"a1? b1? c1?", "", "a"},
	} {
		one, other, chosen := stickyPool("key", c.replicas), stickyPool("key", c.replicas), map[string]bool{}
		for group := range 256 {
			cookie := before.sticky.encode(binding{before.sticky.aliases[&before.backends[0]], byte(group)})
			got := firstChoice(one, cookie, sup.NodeName(c.avoided))
			chosen[got] = true
			if got != firstChoice(other, cookie, sup.NodeName(c.avoided)) {
				t.Fatalf("%+v: two nodes disagree", c)
			}
			if all := slices.Collect(one.candidatesFor(cookie, func(sup.NodeName) bool { return false })); len(all) != len(one.backends) {
				t.Fatalf("%+v: %d backends are tried when all fail", c, len(all))
			}
		}
		if got := strings.Join(slices.Sorted(maps.Keys(chosen)), ""); got != c.want {
			t.Errorf("%+v: the visitors went to %s", c, got)
		}
	}
}

func FuzzForeignCookieIsIgnored(f *testing.F) {
	p, other := stickyPool("key", "a1 b1"), stickyPool("other", "a1 b1")
	issued := map[string]bool{}
	for group := range 256 {
		for _, a := range p.sticky.aliases {
			issued[p.sticky.encode(binding{a, byte(group)})] = true
		}
	}
	valid := p.sticky.cookieFor(&p.backends[0], "")
	f.Add(other.sticky.cookieFor(&other.backends[0], ""))
	for i := range valid {
		f.Add(valid[:i])
		f.Add(valid[:i] + "0" + valid[i+1:])
	}
	f.Fuzz(func(t *testing.T, cookie string) {
		first := firstChoice(p, cookie, "")
		firstChoice(p, valid, "") // it must not take a turn
		if stays := first == firstChoice(p, cookie, ""); stays != issued[strings.ToLower(cookie)] {
			t.Errorf("%q: stays is %v", cookie, stays)
		}
	})
}

func TestCookieOfOneNodeWorksOnAnother(t *testing.T) {
	route := fsm.Route{Host: "shop.test", Path: "/", Nodes: []sup.NodeName{"back", "front"}, StickyKey: "key"}
	replicas := map[string]*httptest.Server{}
	for _, id := range []string{"a", "b", "c"} {
		replicas[id] = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, id) }))
		defer replicas[id].Close()
		b := backendOn("back", sup.ChildID(id), true)
		b.Port = replicas[id].Listener.Addr().(*net.TCPAddr).Port
		route.Backends = append(route.Backends, b)
	}
	front, back := startPair(t)
	var addrs []string
	for _, n := range []*testNode{back, front} {
		n.Configure(func(c *Config) { c.Services.Routes = []fsm.Route{route} })
		socket := must(net.Listen("tcp", "127.0.0.1:0")).(*net.TCPListener)
		t.Cleanup(n.Listen(HTTPListener, socket))
		addrs = append(addrs, socket.Addr().String())
	}
	get := func(addr, cookie string) (replica, set string) {
		q := must(http.NewRequest("GET", "http://"+addr, nil))
		q.Host, q.Close = route.Host, true
		q.Header.Set("Cookie", "session=1; "+cookie)
		res := must(http.DefaultClient.Do(q))
		defer res.Body.Close()
		set, _, _ = strings.Cut(res.Header.Get("Set-Cookie"), ";")
		return string(must(io.ReadAll(res.Body))), set
	}
	own, cookie := get(addrs[0], "")
	for i := range 6 {
		if got, set := get(addrs[i%2], cookie); got != own || set != "" {
			t.Fatalf("a visitor of %s got %q and the cookie %q", own, got, set)
		}
	}
	replicas[own].Close()
	if got, set := get(addrs[0], cookie); replicas[got] == nil || set == "" || set == cookie {
		t.Errorf("after its replica has failed, the visitor got %q and the cookie %q", got, set)
	}
}
