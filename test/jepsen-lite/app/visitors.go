package app

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/app/judge"
)

const (
	visitPause   = 150 * time.Millisecond
	visitTimeout = 25 * time.Second
	// One request in slowEvery is slow, and one in payEvery makes the app call a server on the internet.
	slowEvery, payEvery = 19, 4
)

// anyHost returns a random address of the site.
func (w *world) anyHost() *host {
	listed := slices.DeleteFunc(slices.Clone(w.hosts), func(h *host) bool { return h.retired.Load() })
	return listed[rand.IntN(len(listed))]
}

// browser returns a client that reaches the site only at one host, so that no retry hides a failure.
func (w *world) browser(h *host, http2, keepAlive bool) *http.Client {
	return &http.Client{Timeout: visitTimeout, Transport: &http.Transport{
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return (&net.Dialer{Timeout: 5 * time.Second}).DialContext(ctx, network, h.addr+":443")
		},
		TLSClientConfig: &tls.Config{RootCAs: w.roots}, TLSHandshakeTimeout: visitTimeout,
		ForceAttemptHTTP2: http2, DisableKeepAlives: !keepAlive,
		// A connection that a fault has broken must not fail a much later request.
		IdleConnTimeout: 4 * time.Second, HTTP2: &http.HTTP2Config{SendPingTimeout: 4 * time.Second},
	}}
}

// startVisitors sends requests at a steady rate, however long the answers take.
func (w *world) startVisitors() {
	browsers := map[*host][]*http.Client{}
	for _, h := range w.hosts {
		browsers[h] = []*http.Client{w.browser(h, true, true), w.browser(h, false, true), w.browser(h, false, false)}
	}
	w.observe(visitPause, func() {
		h := w.anyHost()
		w.observers.Go(func() { w.visit(h, browsers[h]) })
	})
}

func (w *world) visit(at *host, browsers []*http.Client) {
	r, n := judge.Request{Host: at.name}, 0
	w.record(func(h *judge.History, now judge.Time) {
		r.Start = now
		n, h.Requests = len(h.Requests), append(h.Requests, r)
	})
	form := url.Values{"n": {fmt.Sprint(n)}}
	if n%slowEvery == 0 {
		form.Set("delay", judge.SlowRequest.String())
	} else if n%payEvery == 0 {
		form.Set("pay", "yes")
	}
	body, err := w.fetch(browsers[n%len(browsers)], http.MethodPost, "https://"+site+"/rows", form.Encode(),
		http.Header{"Content-Type": {"application/x-www-form-urlencoded"}})
	if err == nil {
		_, err = fmt.Sscan(string(body), &r.Earlier, &r.Database)
	}
	if w.ctx.Err() != nil {
		return
	}
	w.record(func(h *judge.History, now judge.Time) {
		r.End, r.Error = now, errorText(err)
		h.Requests[n] = r
	})
}

// audit reads all rows through the site.
func (w *world) audit() error {
	audit := judge.Audit{At: w.now()}
	body, err := w.fetch(w.browser(w.anyHost(), false, false), http.MethodGet, "https://"+site+"/rows", "", http.Header{})
	if err != nil {
		return err
	}
	var rows []int
	if err := json.Unmarshal(body, &rows); err != nil {
		return err
	}
	slices.Sort(rows)
	w.record(func(h *judge.History, _ judge.Time) {
		for n, r := range h.Requests {
			if _, found := slices.BinarySearch(rows, n); !found && r.Start < audit.At {
				audit.Absent = append(audit.Absent, n)
			}
		}
		h.Audits = append(h.Audits, audit)
	})
	return nil
}

// fetch returns the body of a response. A status other than 200 is an error.
func (w *world) fetch(client *http.Client, method, url, body string, header http.Header) ([]byte, error) {
	req, err := http.NewRequestWithContext(w.ctx, method, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header = header
	res, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	answer, err := io.ReadAll(res.Body)
	if err == nil && res.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %.200s", res.Status, strings.TrimSpace(string(answer)))
	}
	return answer, err
}
