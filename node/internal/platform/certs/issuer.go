package certs

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/crypto/acme"

	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/poll"
)

// SelfSigned, in place of a directory URL, makes certificates without an authority.
const SelfSigned = "self-signed"

// Account stands for the account key where a Store expects a host.
const Account = ""

const (
	checkInterval = 500 * time.Millisecond
	// The pause after a failure doubles from firstPause to maxPause. Let's Encrypt allows five failures
	// for a host at once, and then one in 12 minutes, which steadyPause exceeds.
	firstPause, steadyPause, maxPause = time.Minute, 15 * time.Minute, 24 * time.Hour
	attemptTimeout                    = 2 * time.Minute
	// maxExpiredPause bounds the pause for a host whose certificate has expired.
	maxExpiredPause = time.Hour
	// maxFailure bounds the text of an error. A refusal can end in a signed link that names the host twice.
	maxFailure = 2000
	// agreementInterval is how often the servers are asked whether they agree on a new authority.
	agreementInterval = 5 * time.Second
	// storeRetry is the pause after the store has failed.
	storeRetry = 10 * time.Second
)

// Store is the replicated state, as the leader sees it.
type Store interface {
	// Hosts returns the hosts that need a certificate or have a record.
	Hosts() map[string]Entry
	Get(host string) ([]byte, error) // nil if there is no record
	// Former returns the certificate from a secret that the host had before it used ACME, until the next Put.
	Former(host string) []byte
	Put(ctx context.Context, host string, value []byte) error
	Delete(ctx context.Context, host string) error
}

// Entry describes a host in a Store.
type Entry struct {
	Routed  bool
	Version int64 // changes with the record
}

// Issuer obtains and renews certificates, one at a time. Only the leader runs one.
type Issuer struct {
	Store     Store
	Directory string
	Email     string
	Client    *http.Client
	// AwaitNodes returns when the nodes can answer a challenge for the host, or have had enough time.
	AwaitNodes func(ctx context.Context, host string)
	// Agreed reports whether the other servers have the same Directory. Until they do, a host keeps its
	// authority, or each election would replace its certificate.
	Agreed func(context.Context) bool
	Log    hclog.Logger

	publicRoots *x509.CertPool       // nil for the system's
	asked       map[string]time.Time // when to ask again for advice, by renewalID or directory
	agreed      bool                 // the last result of Agreed
	agreedUntil time.Time

	mu       sync.Mutex
	renewals map[string]*renewal // by host
}

// renewal is a request to renew a certificate now.
type renewal struct {
	done    chan struct{}
	expires time.Time
	err     error
}

// Renew has Run order a certificate for a routed host now, and returns its expiry. The order continues
// after ctx is done, and calls that overlap share it.
func (i *Issuer) Renew(ctx context.Context, host string) (expires time.Time, err error) {
	i.mu.Lock()
	if i.renewals == nil {
		i.renewals = map[string]*renewal{}
	}
	r := cmp.Or(i.renewals[host], &renewal{done: make(chan struct{})})
	i.renewals[host] = r
	i.mu.Unlock()
	select {
	case <-r.done:
		return r.expires, r.err
	case <-ctx.Done():
		return expires, ctx.Err()
	}
}

// serveRenewals performs the requests of Renew.
func (i *Issuer) serveRenewals(ctx context.Context) {
	i.mu.Lock()
	requests := maps.Clone(i.renewals)
	i.mu.Unlock()
	for host, request := range requests {
		r, err := i.load(ctx, host, true)
		if err == nil {
			i.chooseAuthority(ctx, &r)
			err = i.attempt(ctx, host, &r)
		}
		if cert, invalid := Parse(r.PEM); err == nil && invalid == nil && r.Error == "" {
			request.expires = cert.Leaf.NotAfter
		} else {
			request.err = cmp.Or(err, errors.New(cmp.Or(r.Error, "the route was removed")))
		}
		i.mu.Lock()
		delete(i.renewals, host)
		i.mu.Unlock()
		close(request.done)
	}
}

// lastVisit is the result of Run's latest work for a host.
type lastVisit struct {
	Entry
	next time.Time
	err  error
}

func firstFailure(visits map[string]lastVisit) error {
	for _, host := range slices.Sorted(maps.Keys(visits)) {
		if err := visits[host].err; err != nil {
			return fmt.Errorf("%s: %w", host, err)
		}
	}
	return nil
}

// Run returns when ctx is done.
func (i *Issuer) Run(ctx context.Context) {
	i.asked = map[string]time.Time{}
	for visits := map[string]lastVisit{}; poll.Next(ctx, checkInterval); {
		i.serveRenewals(ctx)
		hosts := i.Store.Hosts()
		maps.DeleteFunc(visits, func(host string, v lastVisit) bool { return hosts[host] != v.Entry })
		maps.DeleteFunc(i.asked, func(_ string, until time.Time) bool { return time.Now().After(until) })
		for _, host := range slices.Sorted(maps.Keys(hosts)) {
			if time.Now().Before(visits[host].next) {
				continue
			}
			next, err := i.visit(ctx, host, hosts[host].Routed)
			if ctx.Err() != nil {
				return
			} else if err != nil {
				i.Log.Error("cannot read or store a certificate", "host", host, "error", err)
				next = time.Now().Add(storeRetry)
			}
			visits[host] = lastVisit{hosts[host], next, err}
		}
		health.Report(ctx, "read or store certificates", firstFailure(visits))
	}
}

// load returns the record of a host. If the host has just changed to ACME, it first stores the former
// certificate there, which serves until it has a successor.
func (i *Issuer) load(ctx context.Context, host string, routed bool) (r Record, err error) {
	value, err := i.Store.Get(host)
	if err == nil {
		r, err = ParseRecord(value)
	}
	if err != nil || !routed {
		return r, err
	}
	if former := i.Store.Former(host); former != nil && i.trustOf(former, host) > i.trustOf(r.PEM, host) {
		r = Record{PEM: former}
		err = i.save(ctx, host, &r)
	}
	return r, err
}

func (i *Issuer) save(ctx context.Context, host string, r *Record) error {
	value, _ := json.Marshal(r) // plain data always encodes
	return i.Store.Put(ctx, host, value)
}

// visit does what is due for a host, and returns when to visit it again if its record does not change.
func (i *Issuer) visit(ctx context.Context, host string, routed bool) (next time.Time, err error) {
	r, err := i.load(ctx, host, routed)
	if err != nil {
		return next, err
	}
	if !routed { // the route may return, and authorities limit duplicates
		if cert, err := Parse(r.PEM); err == nil && cert.Leaf.NotAfter.After(r.Next) {
			r.Next = cert.Leaf.NotAfter
		}
		if time.Now().Before(r.Next) {
			return r.Next, nil
		}
		return next, i.Store.Delete(ctx, host)
	}
	disputed := i.chooseAuthority(ctx, &r)
	if disputed && r.Directory == "" {
		return i.agreedUntil, nil
	}
	if interrupted := r.Order != "" && r.Error == ""; interrupted || !time.Now().Before(r.Next) {
		return next, i.attempt(ctx, host, &r)
	}
	changed, next := i.followAdvice(ctx, host, &r)
	if changed {
		return time.Time{}, i.save(ctx, host, &r)
	}
	if disputed {
		next = i.agreedUntil
	}
	return slices.MinFunc([]time.Time{next, r.Next}, time.Time.Compare), nil
}

// chooseAuthority moves a record to this server's authority, unless the servers dispute that.
func (i *Issuer) chooseAuthority(ctx context.Context, r *Record) (disputed bool) {
	if r.Directory == i.Directory {
		return false
	}
	if r.Directory != "" || r.PEM != nil {
		if !time.Now().Before(i.agreedUntil) {
			i.agreed = i.Agreed(ctx)
			i.agreedUntil = time.Now().Add(agreementInterval)
		}
		if !i.agreed {
			return true
		}
	}
	*r = Record{PEM: r.PEM, Directory: i.Directory}
	return false
}

// attempt tries to obtain a certificate, and records the outcome.
func (i *Issuer) attempt(ctx context.Context, host string, r *Record) error {
	save := func() error { return i.save(ctx, host, r) }
	var bundle []byte
	var failure error
	if r.Directory == SelfSigned {
		bundle, failure = SelfSign(host)
	} else {
		account, err := i.accountKey(ctx)
		if err != nil {
			return err
		}
		if i.AwaitNodes(ctx, host); !i.Store.Hosts()[host].Routed {
			return nil // a failed apply has removed the route
		}
		// Commit the pause first, so that no series of crashes or elections can exceed the authority's limits.
		r.Next, r.Earlier, r.Error = time.Now().Add(r.pause()), r.Failure(), ""
		r.Attempts++
		if err := save(); err != nil {
			return err
		}
		bundle, failure = i.order(ctx, account, host, r, save)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if failure == nil {
		if failure = i.adopt(host, r, bundle); failure == nil {
			return save()
		}
		r.Order, r.OrderKey = "", nil
	}
	if wait, _ := acme.RateLimit(failure); wait > time.Until(r.Next) {
		r.Next = time.Now().Add(min(wait, 7*maxPause))
	}
	r.Error = fmt.Sprintf("%.*s", maxFailure, failure)
	i.Log.Warn("cannot obtain a certificate", "host", host, "error", r.Error, "retry", r.Next)
	return save()
}

// adopt puts a new certificate into r, unless it is worse than the current one.
func (i *Issuer) adopt(host string, r *Record, bundle []byte) error {
	cert, err := Parse(bundle, host)
	if err != nil {
		return err
	}
	if i.trustOf(bundle, host) < i.trustOf(r.PEM, host) {
		if err := CheckDates(cert.Leaf); err != nil {
			return err
		}
		current, _ := Parse(r.PEM) // it has some trust
		r.Next = current.Leaf.NotAfter
		return fmt.Errorf("the configured authority is less trusted than that of the current certificate, which is kept; "+
			"correct routes.acme.directory, or accept the change with `supnode secrets rm acme:%s`", host)
	}
	next := Record{PEM: bundle, Directory: r.Directory, Next: afterSixths(cert.Leaf, 4)}
	if next.Next.Before(time.Now()) { // a wrong clock must not cause a stream of orders
		next.Next, r.Advised = time.Now().Add(steadyPause), true
	}
	if r.Advised {
		next.Settled = time.Now().Add(defaultAdvicePause)
	}
	*r = next
	i.Log.Info("obtained a certificate", "host", host, "expires", cert.Leaf.NotAfter)
	return nil
}

// pause returns the time from the next attempt to the one after it. A failing renewal is retried most
// often around the certificate's end.
func (r Record) pause() time.Duration {
	pause := min(firstPause<<min(r.Attempts, 16), maxPause)
	if cert, err := Parse(r.PEM); err == nil {
		left := time.Until(cert.Leaf.NotAfter)
		pause = min(pause, max(left/4, min(-left/24, maxExpiredPause), steadyPause))
	}
	return pause
}

func (i *Issuer) accountKey(ctx context.Context) ([]byte, error) {
	key, err := i.Store.Get(Account)
	if key != nil || err != nil {
		return key, err
	}
	if key, err = newKey(); err != nil {
		return nil, err
	}
	return key, i.Store.Put(ctx, Account, key)
}
