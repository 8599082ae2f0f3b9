package certs

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// ACME Renewal Information (ARI, RFC 9773) lets an authority move a renewal, as it does before it revokes
// certificates.

const (
	// An authority is asked about a certificate again after its Retry-After, within these bounds.
	minAdvicePause, defaultAdvicePause, maxAdvicePause = time.Minute, 6 * time.Hour, 24 * time.Hour
	adviceTimeout                                      = 10 * time.Second
	maxAdviceBytes                                     = 64 << 10
)

// followAdvice moves the renewal in r to the time that its authority suggests, unless that was asked
// recently. It reports whether r has changed, and when to call it again.
func (i *Issuer) followAdvice(ctx context.Context, host string, r *Record) (changed bool, again time.Time) {
	cert, err := Parse(r.PEM)
	if err != nil || r.Attempts > 0 || r.Error != "" || !strings.HasPrefix(r.Directory, "https:") {
		return false, r.Next
	}
	id := renewalID(cert.Leaf)
	for _, until := range []time.Time{r.Settled, i.asked[id], i.asked[r.Directory]} {
		if time.Now().Before(until) {
			return false, until
		}
	}
	at, pause, err := i.askAdvice(ctx, r.Directory, id)
	i.asked[id] = time.Now().Add(pause)
	if errors.Is(err, context.DeadlineExceeded) { // waiting for it once per host would delay all orders
		i.asked[r.Directory] = time.Now().Add(steadyPause)
	}
	if err != nil {
		i.Log.Debug("no renewal information", "host", host, "error", err)
		return false, i.asked[id]
	}
	if last := afterSixths(cert.Leaf, 5); at.After(last) { // failures need time for retries
		at = last
	}
	changed = !at.Equal(r.Next)
	r.Next, r.Advised = at, at.Before(afterSixths(cert.Leaf, 3))
	return changed, i.asked[id]
}

// afterSixths returns the time at which n sixths of a certificate's life have passed.
func afterSixths(leaf *x509.Certificate, n time.Duration) time.Time {
	return leaf.NotBefore.Add(leaf.NotAfter.Sub(leaf.NotBefore) / 6 * n)
}

// renewalID returns the name of a certificate in ARI.
func renewalID(leaf *x509.Certificate) string {
	var serial asn1.RawValue
	der, _ := asn1.Marshal(leaf.SerialNumber) // it was parsed from DER
	_, _ = asn1.Unmarshal(der, &serial)
	return base64.RawURLEncoding.EncodeToString(leaf.AuthorityKeyId) + "." + base64.RawURLEncoding.EncodeToString(serial.Bytes)
}

// askAdvice returns a time within the window that an authority suggests, and when to ask again. The time
// depends only on the window and the certificate, so that asking more often does not make it earlier.
func (i *Issuer) askAdvice(ctx context.Context, directory, id string) (at time.Time, pause time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, adviceTimeout)
	defer cancel()
	var urls struct{ RenewalInfo string }
	if _, err := i.getJSON(ctx, directory, &urls); err != nil {
		return at, steadyPause, err
	} else if urls.RenewalInfo == "" {
		return at, maxAdvicePause, errors.New("the authority does not offer it")
	}
	var info struct {
		SuggestedWindow struct{ Start, End time.Time }
	}
	header, err := i.getJSON(ctx, strings.TrimSuffix(urls.RenewalInfo, "/")+"/"+id, &info)
	pause = defaultAdvicePause
	if seconds, err := strconv.ParseUint(header.Get("Retry-After"), 10, 32); err == nil {
		pause = time.Duration(seconds) * time.Second
	} else if date, err := http.ParseTime(header.Get("Retry-After")); err == nil {
		pause = time.Until(date)
	}
	pause = min(max(pause, minAdvicePause), maxAdvicePause)
	w, hash := info.SuggestedWindow, sha256.Sum256([]byte(id))
	if err == nil && (w.Start.IsZero() || !w.End.After(w.Start)) {
		err = errors.New("the suggested window is invalid")
	}
	if err != nil {
		return at, pause, err
	}
	return w.Start.Add(time.Duration(binary.BigEndian.Uint64(hash[:]) % uint64(w.End.Sub(w.Start)))), pause, nil
}

func (i *Issuer) getJSON(ctx context.Context, url string, into any) (http.Header, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("User-Agent", "supnode")
	res, err := i.Client.Do(request)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return res.Header, fmt.Errorf("GET %s: %s", url, res.Status)
	}
	return res.Header, json.NewDecoder(io.LimitReader(res.Body, maxAdviceBytes)).Decode(into)
}
