//go:build linux

package guardian

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"
)

// dialFunc is how a probe connects.
type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

func probeTCP(ctx context.Context, dial dialFunc, addr string) error {
	conn, err := dial(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	return conn.Close()
}

// probeHTTP sends one GET request. It neither follows redirects nor verifies certificates. Later
// headers replace earlier ones.
func probeHTTP(ctx context.Context, dial dialFunc, url string, headers ...map[string]string) (status int, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err
	}
	request.Header.Set("User-Agent", "supnode-liveness")
	for _, set := range headers {
		for name, value := range set {
			request.Header.Set(name, value)
		}
	}
	if host := request.Header.Get("Host"); host != "" {
		request.Host, url = host, url+" for "+host
	}
	transport := &http.Transport{DialContext: dial, DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	defer transport.CloseIdleConnections()
	answer, err := transport.RoundTrip(request)
	if err != nil {
		return 0, fmt.Errorf("GET %s: %w", url, err)
	}
	discardBody(ctx, cancel, answer.Body)
	if answer.StatusCode < 200 || answer.StatusCode > 399 {
		return answer.StatusCode, fmt.Errorf("GET %s: %w", url, statusError{answer.StatusCode, answer.Status})
	}
	return answer.StatusCode, nil
}

// statusError is the status of a response that fails a probe.
type statusError struct {
	code int
	text string
}

func (e statusError) Error() string { return e.text }

// discardBody reads a response, because a server logs an error if its client leaves early. Only the
// status decides, so a body that is slow or endless must not use up the probe's time.
func discardBody(ctx context.Context, cancel context.CancelFunc, body io.ReadCloser) {
	const maxSize = 16 << 20
	wait := time.Second
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2)
	}
	defer time.AfterFunc(wait, cancel).Stop()
	_, _ = io.CopyN(io.Discard, body, maxSize)
	body.Close()
}

// probeAsVisitor sends a probe with routed, the headers that visitors' requests have, and own, the probe's
// configured headers. Some servers show their health page only to localhost, so a probe that gets a 4xx
// status is repeated without routed. If checkHost is set, the probe still fails if the server refuses the
// route's host on another page too, as Django (400) and Rails (403) do for an unknown host.
func probeAsVisitor(ctx context.Context, dial dialFunc, target string, routed, own map[string]string, checkHost bool) error {
	status, err := probeHTTP(ctx, dial, target, routed, own)
	if routed == nil || status/100 != 4 {
		return err
	}
	if _, localErr := probeHTTP(ctx, dial, target, own); localErr != nil {
		return err
	}
	if checkHost && (status == http.StatusBadRequest || status == http.StatusForbidden) {
		other, _ := url.Parse(target) // it has just been requested
		other.Path, other.RawQuery = "/robots.txt", ""
		visitorStatus, _ := probeHTTP(ctx, dial, other.String(), routed, own)
		localStatus, _ := probeHTTP(ctx, dial, other.String(), own)
		if visitorStatus == 0 || visitorStatus == status && localStatus != status { // 0 means that there was no response
			return fmt.Errorf(
				"%w, although localhost is served; allow the host in the application, or give the probe headers: {Host: localhost}", err)
		}
	}
	return nil
}
