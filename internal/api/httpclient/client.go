package httpclient

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
	"unicode"

	"github.com/supnode/supnode/internal/host/pause"
	"github.com/supnode/supnode/internal/poll"
)

// Request limits.
const (
	dialTimeout    = 3 * time.Second
	healthInterval = 3 * time.Second // interval and timeout of health checks during a slow request
	maxIdleConns   = 1024            // as many as a node serves at once, or their callers would connect for each request
	maxAnswer      = 256 << 20       // bytes
)

// DefaultAddr is the default admin address of a local node.
const DefaultAddr = "http://127.0.0.1:8101"

// Client sends HTTP requests to a cluster, failing over between addresses.
type Client struct {
	addrs []string
	token string
	http  *http.Client

	preferred atomic.Int32 // index of the address that last answered

	silence        time.Duration // idle timeout of a stream
	healthInterval time.Duration
	hedgeDelay     time.Duration
	// Timeout is how long a node waits for a leader. 0 selects the node's default.
	Timeout time.Duration
	// OnKill, if set, is called with "CHILD: CAUSE" for each child that a request had to kill.
	OnKill func(string)
	// OnLeftovers, if set, is called for each child whose stop killed processes besides the main one.
	OnLeftovers func(child, processes string)
}

// New returns a Client. An address is a URL such as http://127.0.0.1:8101, a host:port pair or
// unix:/path. Each element of addrs may list several, separated by commas or spaces. token may be
// empty.
func New(addrs []string, token string) (*Client, error) { return NewTLS(addrs, token, nil) }

// NewTLS is like New, but if config is not nil, https connections use it and host:port means https.
func NewTLS(addrs []string, token string, config *tls.Config) (*Client, error) {
	if strings.ContainsFunc(token, unicode.IsControl) {
		return nil, errors.New("invalid token: it contains a newline or another control character")
	}
	addrs, err := ParseAddrs(addrs, config != nil)
	if err != nil {
		return nil, err
	}
	return &Client{addrs: addrs, token: token, silence: silence, healthInterval: healthInterval, hedgeDelay: hedgeDelay, http: &http.Client{
		Transport: &http.Transport{
			DialContext: dial, TLSHandshakeTimeout: dialTimeout, Proxy: proxy, MaxIdleConnsPerHost: maxIdleConns,
			TLSClientConfig: config.Clone(),
		},
		// Nodes never redirect, and following a redirect could apply a write to the wrong target.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}, nil
}

// ParseAddrs returns the addresses that New accepts in their complete form. If secure is set,
// host:port means https.
func ParseAddrs(addrs []string, secure bool) (urls []string, err error) {
	scheme := "http://"
	if secure {
		scheme = "https://"
	}
	for _, list := range addrs {
		for _, a := range strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' }) {
			if path, ok := strings.CutPrefix(a, unixPrefix); ok {
				if !strings.HasPrefix(path, "/") {
					return nil, fmt.Errorf("invalid socket address %q: use an absolute path, such as unix:/run/supnode/admin.sock", a)
				}
				urls = append(urls, a)
				continue
			}
			if !strings.Contains(a, "://") {
				a = scheme + a
			}
			if !isAddr(a) {
				return nil, fmt.Errorf("invalid node address %q: use a URL such as %s", a, DefaultAddr)
			}
			urls = append(urls, strings.TrimSuffix(a, "/"))
		}
	}
	if len(urls) == 0 {
		return nil, fmt.Errorf("no node address given: use a URL such as %s", DefaultAddr)
	}
	return urls, nil
}

// isAddr reports whether a is a valid node URL.
func isAddr(a string) bool {
	u, err := url.Parse(a)
	if err != nil || u.Hostname() == "" || (u.Scheme != "http" && u.Scheme != "https") || strings.ContainsAny(a, "?#") {
		return false
	}
	port, err := strconv.Atoi(u.Port())
	return u.Port() == "" || (err == nil && port > 0 && port < 1<<16)
}

// withAddrs returns a client for other addresses that shares c's connections and settings.
func (c *Client) withAddrs(addrs []string) *Client {
	return &Client{addrs: addrs, token: c.token, http: c.http,
		silence: c.silence, healthInterval: c.healthInterval, hedgeDelay: c.hedgeDelay, Timeout: c.Timeout}
}

// Close drops idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Request is an API request.
type Request struct {
	Method  string
	Path    []string // elements, not escaped
	Query   url.Values
	Body    []byte // JSON, or nil for no body
	Key     string // idempotency key of a write; generated if empty
	Light   bool   // generate a key only if there is another address to fail over to
	IfMatch string // etag on which an apply is conditional
	Trace   string // encoded trace context of a message
	// Unkeyed sends a write without generating a key. It fails over only while no node can have acted
	// on it, unless it is Repeatable.
	Unkeyed    bool
	Repeatable bool // executing it twice is harmless

	stream io.Reader // a body of raw bytes, in place of Body
}

// MayRepeat reports whether sending r again after err cannot execute it twice.
func (r Request) MayRepeat(err error) bool {
	return !r.Unkeyed || r.Key != "" || r.Repeatable || !MayCommit(err)
}

// Answer is a successful response.
type Answer struct {
	Status int
	Header http.Header
	Body   []byte
}

// Into decodes the JSON body into v.
func (a Answer) Into(v any) error {
	if err := Decode(a.Body, v); err != nil {
		return fmt.Errorf("decode response: %w", err)
	}
	return nil
}

// Do sends r to each address in turn, skipping nodes that are unreachable or have no leader. API
// errors are returned as *Problem. A read may reach several nodes at once; see hedge.
func (c *Client) Do(ctx context.Context, r Request) (Answer, error) {
	if outage, ok := ctx.Value(outageKey{}).(*atomic.Pointer[time.Time]); ok && r.Method == http.MethodGet && !r.Query.Has("consistency") {
		return c.readDespiteOutage(ctx, r, outage)
	}
	return c.doOnce(ctx, r)
}

func (c *Client) doOnce(ctx context.Context, r Request) (Answer, error) {
	if r.Method == http.MethodGet && len(c.addrs) > 1 {
		return c.hedge(ctx, r)
	}
	return c.doInTurn(ctx, r)
}

func (c *Client) doInTurn(ctx context.Context, r Request) (Answer, error) {
	if r.Method != http.MethodGet && r.Key == "" && !r.Unkeyed && (!r.Light || len(c.addrs) > 1) {
		r.Key = rand.Text()
	}
	var ans Answer
	next := func(err error) bool { return r.MayRepeat(err) && (tryNext(err) || r.Key != "" && unknown(err)) }
	var uncertain error
	err := c.failover(ctx, next, func(addr string) (err error) {
		if ans, err = c.ask(ctx, addr, r); MayCommit(err) {
			uncertain = err
		}
		return err
	})
	if _, last := err.(notConnected); last && uncertain != nil { // ctx ended the failover
		err = errors.Join(uncertain, err)
	}
	if err != nil && ctx.Err() == nil && Passing(err) && !r.MayRepeat(err) {
		c.PreferNext() // the node is broken, although this request could not leave it
	}
	if p := (*Problem)(nil); errors.As(err, &p) && (p.Code == "no_leader" || p.Code == "busy") && r.Method != http.MethodGet {
		p.MayCommit = uncertain != nil // each node knows only about its own attempt
	}
	return ans, err
}

// MayCommit reports whether a write that failed with err may have reached a leader.
func MayCommit(err error) bool {
	if attempts, ok := err.(interface{ Unwrap() []error }); ok {
		return slices.ContainsFunc(attempts.Unwrap(), MayCommit)
	}
	if p := (*Problem)(nil); errors.As(err, &p) {
		return p.MayCommit || p.Code == "" || unknown(err)
	}
	if Interrupted(err) {
		return true
	}
	if Untrusted(err) || errors.As(err, new(notConnected)) {
		return false
	}
	var op *net.OpError
	return !errors.As(err, &op) || op.Op != "dial"
}

// notConnected is the error of an attempt that ended before it had a connection, and so sent nothing.
type notConnected struct{ error }

func (e notConnected) Unwrap() error { return e.error }

// interrupted is the error of a keyed write that had a connection and got no answer. It may wrap a dial
// error, because net/http repeats such a request when a reused connection breaks.
type interrupted struct{ error }

func (e interrupted) Unwrap() error { return e.error }

// Interrupted reports whether a write with an idempotency key was sent and its answer was lost.
func Interrupted(err error) bool { return errors.As(err, new(interrupted)) }

// Untrusted reports whether every address failed certificate verification. Retrying cannot help.
func Untrusted(err error) bool {
	if attempts, ok := err.(interface{ Unwrap() []error }); ok {
		return !slices.ContainsFunc(attempts.Unwrap(), func(err error) bool { return !Untrusted(err) })
	}
	return errors.As(err, new(*tls.CertificateVerificationError)) || errors.Is(err, errUnknownAuthority)
}

// PreferNext makes later requests begin with the next address, and reports whether there is another.
func (c *Client) PreferNext() bool {
	c.preferred.Store((c.preferred.Load() + 1) % int32(len(c.addrs)))
	return len(c.addrs) > 1
}

// failover tries each address, the preferred one first, until one succeeds or next rejects its error.
func (c *Client) failover(ctx context.Context, next func(error) bool, ask func(addr string) error) error {
	var failed []error
	first := int(c.preferred.Load())
	for i := range c.addrs {
		i = (first + i) % len(c.addrs)
		err := ask(c.addrs[i])
		if err == nil || ctx.Err() != nil || !next(err) {
			c.preferred.Store(int32(i))
			return err
		}
		failed = append(failed, err)
	}
	return bestError(failed)
}

// bestError picks the most informative of the errors from all addresses.
func bestError(failed []error) error {
	for _, err := range failed {
		if p := (*Problem)(nil); errors.As(err, &p) && p.Code != "not_a_server" {
			return err // an API error says more than a refused connection
		}
	}
	if !slices.ContainsFunc(failed, Passing) && len(failed) > 0 { // all are agents
		return failed[0]
	}
	return errors.Join(failed...)
}

// Get fetches a path and decodes the response into v.
func (c *Client) Get(ctx context.Context, v any, query url.Values, path ...string) error {
	ans, err := c.Do(ctx, Request{Method: http.MethodGet, Path: path, Query: query})
	if err != nil {
		return err
	}
	return ans.Into(v)
}

// unknown reports whether a write's outcome is unknown. It can be retried with the same key.
func unknown(err error) bool {
	var p *Problem
	return errors.As(err, &p) && p.Code == "outcome_unknown"
}

// Passing reports whether err is transient: the node was unreachable, had no leader or sent an
// invalid response.
func Passing(err error) bool {
	var p *Problem
	if !errors.As(err, &p) {
		return !errors.As(err, &callbackError{})
	}
	return p.Code == "no_leader" || p.Code == ""
}

// tryNext reports whether another address may succeed.
func tryNext(err error) bool {
	var p *Problem
	return Passing(err) || errors.As(err, &p) && p.Code == "not_a_server"
}

// whileAlive returns a context that is canceled if the node stops responding. release must be
// called.
func (c *Client) whileAlive(ctx context.Context, addr string) (alive context.Context, release func()) {
	ctx, giveUp := context.WithCancelCause(ctx)
	watched := make(chan struct{})
	watch := time.AfterFunc(c.healthInterval, func() { // most requests need no goroutine
		defer close(watched)
		giveUp(c.untilDead(ctx, addr))
	})
	return ctx, func() {
		giveUp(nil)
		if !watch.Stop() {
			<-watched
		}
	}
}

func (c *Client) ask(ctx context.Context, addr string, r Request) (Answer, error) {
	ctx, release := c.whileAlive(ctx, addr)
	defer release()
	var connected atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
	req, err := c.request(httptrace.WithClientTrace(ctx, trace), addr, r)
	if err != nil {
		return Answer{}, err
	}
	res, err := c.http.Do(req)
	if err != nil && !connected.Load() {
		return Answer{}, notConnected{unreachable(addr, causeOf(ctx, err))}
	}
	var body []byte
	if err == nil {
		defer res.Body.Close()
		body, err = io.ReadAll(io.LimitReader(res.Body, maxAnswer))
	}
	if err != nil && req.Header.Get("Idempotency-Key") != "" {
		return Answer{}, interrupted{unreachable(addr, causeOf(ctx, err))}
	}
	if err != nil {
		return Answer{}, unreachable(addr, causeOf(ctx, err))
	}
	c.reportKills(res.Header)
	if res.StatusCode >= http.StatusMultipleChoices {
		p := problemOf(addr, res, body)
		p.path = r.Path
		return Answer{}, p
	}
	return Answer{Status: res.StatusCode, Header: res.Header, Body: body}, nil
}

// reportKills passes the kills that a response lists to the hooks.
func (c *Client) reportKills(h http.Header) {
	if c.OnKill != nil {
		for _, kill := range h.Values("Supnode-Killed") {
			c.OnKill(kill)
		}
	}
	if c.OnLeftovers != nil {
		for _, value := range h.Values("Supnode-Leftovers") {
			child, processes, _ := strings.Cut(value, ": ")
			c.OnLeftovers(child, processes)
		}
	}
}

// untilDead returns an error when the node fails a health check, or nil when ctx is done. Requests
// have no fixed timeout because they may wait for slow children, so this detects a paused node.
//
// A check also times out if this process is stalled, by an overloaded host or by Ctrl-Z. Such a check is repeated.
func (c *Client) untilDead(ctx context.Context, addr string) error {
	const maxRepeats = 5
	clock := pause.Start(func() bool { return false })
	defer clock.Close()
	repeats := 0
	for range poll.Every(ctx, c.healthInterval) {
		stalledBefore := time.Since(clock.Time())
		healthy := c.healthy(ctx, addr, c.healthInterval)
		stalled := time.Since(clock.Time()) - stalledBefore
		switch {
		case healthy || ctx.Err() != nil:
			repeats = 0
		case stalled > c.healthInterval/4 && repeats < maxRepeats:
			repeats++
		default:
			return errors.New("the node accepts connections but does not respond, even to /healthz")
		}
	}
	return nil
}

func (c *Client) healthy(ctx context.Context, addr string, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	req, err := c.request(ctx, addr, Request{Method: http.MethodGet, Path: []string{"healthz"}})
	if err != nil {
		return false
	}
	res, err := c.http.Do(req)
	if err != nil {
		return false
	}
	res.Body.Close()
	return true // any status will do
}

func (c *Client) request(ctx context.Context, addr string, r Request) (*http.Request, error) {
	u := urlOf(addr)
	for _, p := range r.Path {
		u += "/" + element(p)
	}
	query := url.Values{}
	maps.Copy(query, r.Query)
	if c.Timeout > 0 {
		query.Set("timeout", c.Timeout.String())
	}
	if len(query) > 0 {
		u += "?" + query.Encode()
	}
	req, err := http.NewRequestWithContext(ctx, r.Method, u, cmp.Or(r.stream, io.Reader(bytes.NewReader(r.Body))))
	if err != nil {
		return nil, fmt.Errorf("request to %s: %w", addr, err)
	}
	if r.Body != nil {
		req.Header.Set("Content-Type", "application/json")
	} else if r.stream != nil {
		req.Header.Set("Content-Type", "application/octet-stream")
	}
	if r.Key != "" && r.Method != http.MethodGet {
		req.Header.Set("Idempotency-Key", r.Key)
	}
	if r.IfMatch != "" {
		req.Header.Set("If-Match", `"`+strings.Trim(r.IfMatch, `"`)+`"`)
	}
	if r.Trace != "" {
		req.Header.Set("Supnode-Trace", r.Trace)
	}
	if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	return req, nil
}

// element escapes a path element, including "." and "..".
func element(name string) string {
	if name == "." || name == ".." {
		return strings.ReplaceAll(name, ".", "%2E")
	}
	return url.PathEscape(name)
}

var errUnknownAuthority = errors.New("signed by an unknown authority")

// unreachable describes a connection error and suggests a remedy.
func unreachable(addr string, err error) error {
	if unknown := (x509.UnknownAuthorityError{}); errors.As(err, &unknown) {
		return fmt.Errorf("the certificate of %s is %w; pass the CA certificate with --ca-cert or SSL_CERT_FILE", addr, errUnknownAuthority)
	}
	var u *url.Error
	if errors.As(err, &u) {
		err = u.Err
	}
	return fmt.Errorf("%s can't be reached: %w%s", addr, err, portHint(addr, err))
}

// portHint returns a hint if the address probably has the wrong port.
func portHint(addr string, err error) string {
	u, wrong := url.Parse(addr)
	switch {
	case wrong != nil, u.Port() == "8101":
		return ""
	case u.Port() == "":
		return "; the address has no port (the default admin port is 8101)"
		// net/http has no type for it
	case errors.Is(err, syscall.ECONNRESET), errors.Is(err, io.EOF), strings.Contains(err.Error(), "malformed HTTP"):
		return "; this may be the node port instead of the admin port (8101 by default)"
	}
	return ""
}
