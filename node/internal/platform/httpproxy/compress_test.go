package httpproxy

import (
	"bufio"
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
)

var longText = strings.Repeat("a line of text\n", 1000)

func gunzip(body io.Reader) (string, error) {
	z, err := gzip.NewReader(body)
	if err != nil {
		return "", err
	}
	text, err := io.ReadAll(z)
	return string(text), err
}

func TestCompressionChoosesItsResponses(t *testing.T) {
	r := start(t, 1, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		w.Header().Set("ETag", `"1"`)
		for name, values := range r.URL.Query() {
			w.Header()[name] = values
		}
		text := longText
		if r.URL.Path == "/api/short" {
			text = text[:minCompressed-1]
		}
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(text))
	}, withRoute(Route{Compress: true}))
	const (
		compressed = `200 [gzip] W/"1" [Accept-Encoding] []`
		varies     = `200 [] "1" [Accept-Encoding] [bytes]`
		untouched  = `200 [] "1" [] [bytes]`
	)
	for _, c := range []struct{ method, path, header, value, want string }{
		{"GET", "", "Accept-Encoding", "br, GZIP;q=0.5", compressed},
		{"HEAD", "", "Accept-Encoding", "gzip", compressed},
		{"GET", "", "Accept-Encoding", "*", compressed},
		{"GET", "", "Accept-Encoding", "*, gzip;q=0", varies},
		{"GET", "", "Accept-Encoding", "br", varies},
		{"GET", "", "Cache-Control", "no-transform", varies},
		{"GET", "", "Range", "bytes=0-4999", `206 [] "1" [] [bytes]`},
		{"GET", "", "If-None-Match", `W/"1"`, `304 [] W/"1" [Accept-Encoding] []`},
		{"GET", "?Content-Type=application/ld%2Bjson", "X", "", compressed},
		{"GET", "?Vary=accept-encoding", "X", "", `200 [gzip] W/"1" [accept-encoding] []`},
		{"GET", "/short", "X", "", untouched},
		{"GET", "?Content-Type=image/png", "X", "", untouched},
		{"GET", "?Content-Type=Text/Event-Stream", "X", "", untouched},
		{"GET", "?Cache-Control=public,No-Transform", "X", "", untouched},
		{"GET", "?Content-Encoding=br", "X", "", `200 [br] "1" [] [bytes]`},
	} {
		for _, site := range []string{"http://plain.test/api", "https://shop.test/api"} {
			res, body := r.fetch(c.method, site+c.path, "Accept-Encoding", "gzip", c.header, c.value)
			h := res.Header
			got := fmt.Sprintf("%d %s %s %s %s",
				res.StatusCode, h["Content-Encoding"], h.Get("Etag"), h["Vary"], h["Accept-Ranges"])
			if got != c.want {
				t.Errorf("%s %s%s with %s: %s got %s, want %s", c.method, site, c.path, c.header, c.value, got, c.want)
			}
			if c.method == "GET" && h.Get("Content-Encoding") == "gzip" {
				if text, err := gunzip(strings.NewReader(body)); err != nil || text != longText || len(body) > len(text)/10 {
					t.Errorf("%s%s has %d bytes that expand to %d with the error %v", site, c.path, len(body), len(text), err)
				}
			}
		}
	}
	await.True(t, "the compressors are released", func() bool { return len(r.proxy.compressing) == 0 })
	for range maxCompressors {
		r.proxy.compressing <- struct{}{}
	}
	if _, body := r.fetch("GET", "http://plain.test/", "Accept-Encoding", "gzip"); body != longText {
		t.Errorf("a response without a compressor has %d bytes, want the original %d", len(body), len(longText))
	}
}

func TestCompressionPassesFlushesAndCuts(t *testing.T) {
	received := make(chan struct{})
	r := start(t, 1, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/x-ndjson")
		io.WriteString(w, "first\n")
		http.NewResponseController(w).Flush()
		<-received
		panic(http.ErrAbortHandler)
	}, withRoute(Route{Compress: true}))
	defer close(received)
	// Without chunks, only the end of the gzip stream tells whether the body is complete.
	conn, in := r.dial()
	io.WriteString(conn, "GET / HTTP/1.0\r\nHost: plain.test\r\nAccept-Encoding: gzip\r\n\r\n")
	res, err := http.ReadResponse(in, nil)
	expect.NoError(t, err)
	z, err := gzip.NewReader(res.Body)
	expect.NoError(t, err)
	lines := bufio.NewReader(z)
	if line, err := lines.ReadString('\n'); line != "first\n" {
		t.Fatalf("the flushed part is %q with the error %v, want the first line", line, err)
	}
	received <- struct{}{}
	if _, err := io.ReadAll(lines); err == nil {
		t.Error("a body that the replica cut short seems complete")
	}
	await.True(t, "the compressor is released", func() bool { return len(r.proxy.compressing) == 0 })
}

func FuzzListItems(f *testing.F) {
	f.Add(`public, no-cache="a,b",, s-maxage=1`)
	f.Fuzz(func(t *testing.T, line string) {
		h := http.Header{"Cache-Control": {line}}
		makePrivate(h)
		if !strings.HasPrefix(h.Get("Cache-Control"), "private") || listHas(h["Cache-Control"], "public") {
			t.Errorf("makePrivate(%q) = %q", line, h["Cache-Control"])
		}
		acceptsGzip(&http.Request{Header: http.Header{"Accept-Encoding": {line}}}) // it must not panic
	})
}
