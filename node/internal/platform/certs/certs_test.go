package certs

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/test/machine"
	"github.com/supnode/supnode/test/pebble"
)

const host = "shop.test"

func TestParseExplainsWithoutQuotingTheSecret(t *testing.T) {
	a, _ := SelfSign(host)
	b, _ := SelfSign(host)
	split := func(bundle []byte) int { return bytes.Index(bundle, []byte("-----BEGIN EC")) }
	for bundle, want := range map[string]string{
		string(a): `is for "shop.test", not for other.test`,
		string(a[:split(a)]) + string(b[split(b):]):        "private key does not match public key",
		string(a[:split(a)]):                               "must hold a PEM certificate chain",
		"-----BEGIN hunter2-----\n-----END hunter2-----\n": "must hold a PEM certificate chain",
	} {
		if _, err := Parse([]byte(bundle), host, "other.test"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// memory is a Store whose leader is deposed after a number of puts.
type memory struct {
	sync.Map
	unrouted bool
	former   []byte
	puts     int
	deposed  context.CancelFunc
}

func (m *memory) Hosts() map[string]Entry { return map[string]Entry{host: {Routed: !m.unrouted}} }

func (m *memory) Get(host string) ([]byte, error) {
	stored, _ := m.Load(host)
	value, _ := stored.([]byte)
	return value, nil
}

func (m *memory) Former(string) []byte { return m.former }

func (m *memory) Put(_ context.Context, host string, value []byte) error {
	if m.puts--; m.puts == -1 && m.deposed != nil {
		m.deposed()
		return errors.New("not the leader")
	}
	m.Store(host, value)
	m.former = nil
	return nil
}

func (m *memory) Delete(_ context.Context, host string) error {
	m.Map.Delete(host)
	return nil
}

func (m *memory) record() Record {
	value, _ := m.Get(host)
	r, _ := ParseRecord(value)
	return r
}

func newIssuer(directory string, client *http.Client) (*Issuer, *memory) {
	m := &memory{}
	return &Issuer{Store: m, Directory: directory, Client: client, AwaitNodes: func(context.Context, string) {}, Log: hclog.NewNullLogger(),
		Agreed: func(context.Context) bool { return true }, asked: map[string]time.Time{}}, m
}

func visit(t *testing.T, i *Issuer, routed bool) {
	t.Helper()
	if _, err := i.visit(t.Context(), host, routed); err != nil {
		t.Fatal(err)
	}
}

func TestSuccessorResumesTheOrder(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	i, m := newIssuer("", nil)
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		key, _ := m.Get(Account)
		thumbprint, _ := Thumbprint(key)
		fmt.Fprint(w, path.Base(r.URL.Path), ".", thumbprint)
	}))
	defer web.Close()
	ca := pebble.Start(t, web.Listener.Addr().String(), 3*time.Hour)
	i.Directory, i.Client = ca.Directory, ca.Client

	var first context.Context
	first, m.deposed = context.WithCancel(t.Context())
	m.puts = 3 // the account, the pause and the order, but not the certificate
	if _, err := i.visit(first, host, true); err == nil || m.record().Order == "" {
		t.Fatalf("the first leader ended with %v and %+v", err, m.record())
	}
	visit(t, i, true)
	visit(t, i, true)
	r := m.record()
	if _, err := Parse(r.PEM, host); err != nil || ca.Orders() != 1 || time.Until(r.Next).Round(10*time.Minute) != 2*time.Hour {
		t.Fatalf("after %d orders: %v, %+v", ca.Orders(), err, r)
	}
}

func TestFailureIsReportedUntilAnAttemptSucceeds(t *testing.T) {
	i, m := newIssuer("", nil)
	var during atomic.Value
	ca := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		during.Store(m.record().Failure())
		w.WriteHeader(http.StatusNotFound)
	}))
	defer ca.Close()
	i.Directory, i.Client = ca.URL, ca.Client()
	m.Store(host, fmt.Appendf(nil, `{"directory": %q, "attempts": 1, "error": "refused"}`, ca.URL))
	if visit(t, i, true); during.Load() != "refused" {
		t.Errorf("during the retry, the failure is %q", during.Load())
	}
	r := m.record()
	bundle, _ := SelfSign(host)
	if err := i.adopt(host, &r, bundle); err != nil || r.Failure() != "" {
		t.Errorf("after a success, the failure is %q: %v", r.Failure(), err)
	}
}

func TestFailedAttemptsPause(t *testing.T) {
	var requests atomic.Int64
	ca := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.Header().Set("Retry-After", "7200")
		w.WriteHeader(http.StatusTooManyRequests)
		fmt.Fprint(w, `{"type": "urn:ietf:params:acme:error:rateLimited", "detail": "slow down"}`)
	}))
	defer ca.Close()
	i, m := newIssuer(ca.URL, ca.Client())
	for attempts, want := range map[int]time.Duration{0: 2 * time.Hour, 8: 260 * time.Minute, 100: maxPause} {
		m.Store(host, fmt.Appendf(nil, `{"directory": %q, "attempts": %d}`, ca.URL, attempts))
		visit(t, i, true)
		visit(t, i, true)
		if r, n := m.record(), requests.Swap(0); n != 1 || time.Until(r.Next).Round(10*time.Minute) != want || !strings.Contains(r.Error, "slow down") {
			t.Errorf("after %d attempts and %d requests: %+v; want a pause of %s", attempts, n, r, want)
		}
	}
	i.Directory = "" // another directory ends the pause
	if visit(t, i, true); !strings.Contains(m.record().Error, "routes.acme.directory is not set") {
		t.Errorf("without a directory: %+v", m.record())
	}
}

func TestCertificateOutlivesItsRoute(t *testing.T) {
	i, m := newIssuer(SelfSigned, nil)
	visit(t, i, true)
	if visit(t, i, false); m.record().PEM == nil {
		t.Error("a valid certificate was deleted")
	}
	m.Store(host, []byte(`{"error": "long ago"}`))
	if visit(t, i, false); m.record().Error != "" {
		t.Error("a useless record was kept")
	}
}

// failingIssuer returns an Issuer whose authority refuses every request.
func failingIssuer(t *testing.T) (*Issuer, *memory) {
	ca := httptest.NewTLSServer(http.NotFoundHandler())
	t.Cleanup(ca.Close)
	return newIssuer(ca.URL, ca.Client())
}

func TestFirstFailureIsRetriedSoon(t *testing.T) {
	i, m := failingIssuer(t)
	if visit(t, i, true); m.record().Error == "" || time.Until(m.record().Next) > time.Minute {
		t.Errorf("after one failure: %+v", m.record())
	}
}

func TestFailedRenewalIsRetriedBeforeTheExpiry(t *testing.T) {
	i, m := failingIssuer(t)
	der, _ := newKey()
	key, _ := x509.ParseECPrivateKey(der)
	template := &x509.Certificate{DNSNames: []string{host}, NotAfter: time.Now().Add(8 * time.Hour)}
	cert, _ := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	value, _ := json.Marshal(Record{PEM: encode([][]byte{cert}, der), Directory: i.Directory, Attempts: 30})
	m.Store(host, value)
	visit(t, i, true)
	if r := m.record(); r.PEM == nil || r.Error == "" || time.Until(r.Next).Round(10*time.Minute) != 2*time.Hour {
		t.Errorf("the next attempt is at %s, after the error %q", r.Next, r.Error)
	}
}

func TestNoOrderForARouteThatAFailedApplyRemoved(t *testing.T) {
	i, m := failingIssuer(t)
	i.AwaitNodes = func(context.Context, string) { m.unrouted = true }
	if visit(t, i, true); m.record().Attempts != 0 {
		t.Errorf("an attempt was made: %+v", m.record())
	}
}

func TestJoinedFilesKeepTheChain(t *testing.T) {
	pair, _ := SelfSign(host)
	other, _ := SelfSign("intermediate.test")
	const key = "-----BEGIN EC"
	leaf, _, _ := strings.Cut(string(pair), key)
	intermediate, _, _ := strings.Cut(string(other), key)
	joined := leaf + "\ufeff" + strings.TrimSpace(intermediate) + intermediate + string(pair[len(leaf):])
	cert, err := Parse([]byte(joined), host)
	if err != nil {
		t.Fatal(err)
	}
	if got := len(cert.Certificate); got != 3 {
		t.Errorf("the chain has %d certificates, want 3", got)
	}
}

func TestLinkInARefusalIsKeptWhole(t *testing.T) {
	link := "https://portal.authority.test/unpause?jwt=" + strings.Repeat("x", 900)
	ca := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprintf(w, `{"detail": "Please visit: %s"}`, link)
	}))
	defer ca.Close()
	i, m := newIssuer(ca.URL, ca.Client())
	visit(t, i, true)
	if got := m.record().Failure(); !strings.Contains(got, link) {
		t.Errorf("the failure is %q, want the whole link", got)
	}
}
