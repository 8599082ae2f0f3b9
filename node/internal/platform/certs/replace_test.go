package certs

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"math/big"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

const day = 24 * time.Hour

// issued returns a certificate for 90 days that expires after the given time.
func issued(left time.Duration) []byte {
	der, _ := newKey()
	key, _ := x509.ParseECPrivateKey(der)
	template := &x509.Certificate{DNSNames: []string{host}, NotBefore: time.Now().Add(left - 90*day), NotAfter: time.Now().Add(left)}
	cert, _ := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	return encode([][]byte{cert}, der)
}

func (m *memory) set(r Record) {
	value, _ := json.Marshal(r)
	m.Store(host, value)
}

func TestRenewalIsRetriedOftenAfterTheExpiry(t *testing.T) {
	for left, want := range map[time.Duration]time.Duration{-time.Minute: steadyPause, -5 * time.Hour: steadyPause, -30 * day: time.Hour} {
		if got := (Record{PEM: issued(left), Attempts: 30}).pause(); got != want {
			t.Errorf("%s after the expiry, the pause is %s, want %s", -left, got, want)
		}
	}
}

func TestWorseCertificateIsNotAdopted(t *testing.T) {
	i, _ := newIssuer(SelfSigned, nil)
	selfSigned, _ := SelfSign(host)
	public, private := issued(day), issued(day)
	i.publicRoots = x509.NewCertPool()
	i.publicRoots.AppendCertsFromPEM(public)
	ascending := [][]byte{issued(-day), selfSigned, private, public}
	for a, current := range ascending {
		for b, next := range ascending {
			r := Record{PEM: current}
			if err := i.adopt(host, &r, next); (err == nil) != (b >= a) || !bytes.Equal(r.PEM, ascending[max(a, b)]) {
				t.Errorf("replacing certificate %d by %d: %v", a, b, err)
			}
		}
	}
	if err := i.adopt(host, &Record{PEM: private}, issued(91*day)); err == nil || !strings.Contains(err.Error(), "not valid before") {
		t.Errorf("a certificate for tomorrow: %v", err)
	}
}

func TestFormerCertificateServesWhileOrdersFail(t *testing.T) {
	i, m := failingIssuer(t)
	own := issued(day)
	m.set(Record{PEM: issued(-day), Directory: i.Directory, Next: time.Now().Add(time.Hour)})
	m.former = own
	visit(t, i, true)
	visit(t, i, true)
	if r := m.record(); !bytes.Equal(r.PEM, own) || r.Attempts != 1 || r.Error == "" {
		t.Errorf("after %d attempts and the error %q, the former certificate is kept: %t", r.Attempts, r.Error, bytes.Equal(r.PEM, own))
	}
}

func TestAuthorityChangesOnlyWhenTheServersAgree(t *testing.T) {
	i, m := newIssuer(SelfSigned, nil)
	visit(t, i, true)
	first := m.record()
	stale, _ := failingIssuer(t)
	agreed := false
	stale.Store, stale.Agreed = m, func(context.Context) bool { return agreed }
	if visit(t, stale, true); m.record().Directory != SelfSigned || !bytes.Equal(m.record().PEM, first.PEM) {
		t.Fatal("a server changed the authority on its own")
	}
	m.set(Record{PEM: first.PEM, Directory: SelfSigned})
	if visit(t, stale, true); m.record().Directory != SelfSigned || bytes.Equal(m.record().PEM, first.PEM) {
		t.Fatal("the certificate was not renewed by its own authority")
	}
	agreed, stale.agreedUntil = true, time.Time{}
	if visit(t, stale, true); m.record().Directory != stale.Directory || m.record().PEM == nil {
		t.Errorf("after the servers agreed, the authority is %s", m.record().Directory)
	}
}

func TestRenewalIDKeepsTheLeadingZeroOfTheSerial(t *testing.T) {
	leaf := &x509.Certificate{AuthorityKeyId: []byte{0xfb, 0xff}, SerialNumber: big.NewInt(0x87654321)}
	if got := renewalID(leaf); got != "-_8.AIdlQyE" {
		t.Errorf("got %s", got)
	}
}

func TestRenewalFollowsTheAuthoritysWindow(t *testing.T) {
	var answer atomic.Value
	var asked atomic.Int64
	ca := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, "/ari/") {
			fmt.Fprintf(w, `{"renewalInfo": "https://%s/ari/"}`, r.Host)
			return
		}
		asked.Add(1)
		w.Header().Set("Retry-After", "7200")
		fmt.Fprint(w, answer.Load())
	}))
	defer ca.Close()
	window := func(start, length time.Duration) string {
		at := time.Now().Add(start)
		return fmt.Sprintf(`{"suggestedWindow": {"start": %q, "end": %q}}`, at.Format(time.RFC3339), at.Add(length).Format(time.RFC3339))
	}
	i, m := newIssuer(ca.URL, ca.Client())
	for text, want := range map[string]time.Duration{
		window(3*day, time.Hour): 3 * day, window(70*day, time.Hour): 70 * day, window(200*day, time.Hour): 75 * day,
		window(3*day, -time.Hour): 60 * day, "{}": 60 * day, "<html>": 60 * day,
	} {
		answer.Store(text)
		m.set(Record{PEM: issued(90 * day), Directory: ca.URL, Next: time.Now().Add(60 * day)})
		visit(t, i, true)
		next, _ := i.visit(t.Context(), host, true)
		if got := time.Until(m.record().Next).Round(day); got != want || asked.Swap(0) != 1 || time.Until(next).Round(time.Hour) != 2*time.Hour {
			t.Errorf("%s: the renewal is in %s, want %s; the next question is at %s", text, got, want, next)
		}
	}

	answer.Store(window(-2*time.Hour, time.Hour)) // a revocation is near
	m.set(Record{PEM: issued(90 * day), Directory: ca.URL, Next: time.Now().Add(60 * day)})
	visit(t, i, true)
	visit(t, i, true)
	r := m.record()
	if r.Attempts != 1 {
		t.Fatalf("%d attempts", r.Attempts)
	}
	if err := i.adopt(host, &r, issued(90*day)); err != nil {
		t.Fatal(err)
	}
	m.set(r)
	if visit(t, i, true); time.Until(m.record().Next).Round(day) != 60*day {
		t.Error("the same advice renews the successor too")
	}
}
