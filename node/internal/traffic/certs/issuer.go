package certs

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/crypto/acme"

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
	// storeRetry is the pause after the store has failed.
	storeRetry = 10 * time.Second
)

// Store is the replicated state, as the leader sees it.
type Store interface {
	// Hosts returns the hosts that need a certificate or have a record.
	Hosts() map[string]Entry
	Get(host string) ([]byte, error) // nil if there is no record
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
	Log        hclog.Logger
}

// Run returns when ctx is done.
func (i *Issuer) Run(ctx context.Context) {
	type visit struct {
		Entry
		next time.Time
	}
	for visits := map[string]visit{}; poll.Sleep(ctx, checkInterval); {
		hosts := i.Store.Hosts()
		maps.DeleteFunc(visits, func(host string, v visit) bool { return hosts[host] != v.Entry })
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
			visits[host] = visit{hosts[host], next}
		}
	}
}

// visit does what is due for a host, and returns when to visit it again if its record does not change.
func (i *Issuer) visit(ctx context.Context, host string, routed bool) (next time.Time, err error) {
	value, err := i.Store.Get(host)
	if err != nil {
		return next, err
	}
	r, err := ParseRecord(value)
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
	if r.Directory != i.Directory {
		r = Record{PEM: r.PEM, Directory: i.Directory}
	}
	if interrupted := r.Order != "" && r.Error == ""; !interrupted && time.Now().Before(r.Next) {
		return r.Next, nil
	}
	return next, i.attempt(ctx, host, r)
}

// attempt tries to obtain a certificate, and records the outcome.
func (i *Issuer) attempt(ctx context.Context, host string, r Record) error {
	save := func() error {
		value, _ := json.Marshal(r) // plain data always encodes
		return i.Store.Put(ctx, host, value)
	}
	var bundle []byte
	var failure error
	if i.Directory == SelfSigned {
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
		r.Next, r.Error = time.Now().Add(r.pause()), ""
		r.Attempts++
		if err := save(); err != nil {
			return err
		}
		bundle, failure = i.order(ctx, account, host, &r, save)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if failure == nil {
		cert, err := Parse(bundle, host)
		if failure = err; err == nil {
			from, until := cert.Leaf.NotBefore, cert.Leaf.NotAfter
			r = Record{PEM: bundle, Directory: i.Directory, Next: from.Add(until.Sub(from) / 3 * 2)}
			if r.Next.Before(time.Now()) { // a wrong clock must not cause a stream of orders
				r.Next = time.Now().Add(steadyPause)
			}
			i.Log.Info("obtained a certificate", "host", host, "expires", until)
			return save()
		}
		r.Order, r.OrderKey = "", nil
	}
	if wait, _ := acme.RateLimit(failure); wait > time.Until(r.Next) {
		r.Next = time.Now().Add(min(wait, 7*maxPause))
	}
	r.Error = fmt.Sprintf("%.500s", failure)
	i.Log.Warn("cannot obtain a certificate", "host", host, "error", r.Error, "retry", r.Next)
	return save()
}

// pause returns the time from the next attempt to the one after it. A failing renewal is retried more
// often as the certificate's end approaches.
func (r Record) pause() time.Duration {
	pause := min(firstPause<<min(r.Attempts, 16), maxPause)
	if cert, err := Parse(r.PEM); err == nil && time.Now().Before(cert.Leaf.NotAfter) {
		pause = min(pause, max(time.Until(cert.Leaf.NotAfter)/4, steadyPause))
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
