package httpproxy

import (
	"context"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/crypto/bcrypt"
)

const (
	// A client may send maxGuesses different wrong passwords for one secret within guessWindow.
	maxGuesses, guessWindow = 10, time.Minute
	// maxGuessers bounds the clients whose guesses are remembered.
	maxGuessers = 1 << 14
	// maxVerified bounds the remembered successes of bcrypt.
	maxVerified = 1 << 12
	// bcryptWait is how long a password waits for its turn to be hashed.
	bcryptWait = 10 * time.Second
	// ipv6ClientBits is the size of the network that one client of IPv6 usually controls.
	ipv6ClientBits = 64
)

// verdict is the result of a login.
type verdict uint8

const (
	undecided verdict = iota // only bcrypt can tell, or it had no time
	accepted
	rejected
	throttled
)

// logins verifies passwords and limits guesses.
type logins struct {
	hashing chan struct{} // a lock, so that guesses can occupy only one processor

	mu       sync.Mutex
	verified map[digest]bool
	guesses  map[guesser][]guess // oldest first
}

// guesser is a client at one secret, so that the mistakes at one site do not lock another.
type guesser struct {
	secret  string
	network netip.Prefix
}

type guess struct {
	digest digest
	at     time.Time
}

func newLogins() *logins {
	return &logins{hashing: make(chan struct{}, 1), verified: map[digest]bool{}, guesses: map[guesser][]guess{}}
}

func guesserOf(p *Passwords, client netip.Addr) guesser {
	client = client.Unmap()
	network, _ := client.Prefix(min(client.BitLen(), ipv6ClientBits)) // the length is valid
	return guesser{p.ID, network}
}

// authenticate reports whether a request has a valid session or password, and answers it otherwise.
func (p *Proxy) authenticate(x *exchange, r *http.Request, secure bool) bool {
	passwords, host := x.route.Guard.Passwords, canonicalHost(r.Host)
	user, password, isBasic := r.BasicAuth()
	var sent digest
	if isBasic {
		sent = passwords.digest(user, password)
	}
	if _, ok := passwords.session(r, host, x.began); ok { // any other Authorization belongs to the app
		x.sentPassword = isBasic && p.logins.isKnown(passwords, sent)
		return true
	}
	result, who := rejected, guesserOf(passwords, x.Client)
	if isBasic {
		result = p.logins.verify(r.Context(), passwords, who, sent, user, password)
	} else if p.logins.isThrottled(who) {
		result = throttled
	}
	switch result {
	case accepted:
		x.sentPassword, x.session = true, passwords.newCookie(sent, host, x.began, secure)
	case throttled:
		x.Header().Set("Retry-After", "60")
		x.refuse(http.StatusTooManyRequests, "too many wrong passwords; try again in a minute")
	case undecided:
		x.planned = true // anybody can cause this, and it says nothing about the app
		x.refuse(http.StatusServiceUnavailable, "too many passwords are being checked")
	case rejected:
		x.Header().Set("WWW-Authenticate", `Basic realm="Protected site `+passwords.ID+`", charset="UTF-8"`)
		x.refuse(http.StatusUnauthorized, "this site requires a user name and a password")
	}
	return result == accepted
}

// isKnown reports whether a password is right, as far as that can be told without bcrypt.
func (l *logins) isKnown(p *Passwords, sent digest) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return p.has(sent) || l.verified[sent]
}

func (l *logins) isThrottled(who guesser) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.recentGuesses(who)) >= maxGuesses
}

func (l *logins) verify(ctx context.Context, p *Passwords, who guesser, sent digest, user, password string) verdict {
	hashes := p.Hashes[user]
	if result := l.decide(p, who, sent, len(hashes) > 0); result != undecided {
		return result
	}
	ctx, cancel := context.WithTimeout(ctx, bcryptWait)
	defer cancel()
	select {
	case l.hashing <- struct{}{}:
		defer func() { <-l.hashing }()
	case <-ctx.Done():
		return undecided
	}
	if result := l.decide(p, who, sent, true); result != undecided { // the requests before this one may have settled it
		return result
	}
	if slices.ContainsFunc(hashes, func(hash []byte) bool { return bcrypt.CompareHashAndPassword(hash, []byte(password)) == nil }) {
		l.remember(sent)
	}
	return l.decide(p, who, sent, false)
}

func (l *logins) remember(right digest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.verified) >= maxVerified {
		clear(l.verified)
	}
	l.verified[right] = true
}

// decide judges a password by what is known, and counts it if it is wrong. It leaves an unknown one undecided if mayHash
// is set. A throttled client learns nothing, not even that its password is right.
func (l *logins) decide(p *Passwords, who guesser, sent digest, mayHash bool) verdict {
	l.mu.Lock()
	defer l.mu.Unlock()
	recent := l.recentGuesses(who)
	switch {
	case len(recent) >= maxGuesses:
		return throttled
	case p.has(sent), l.verified[sent]:
		return accepted
	case slices.ContainsFunc(recent, func(g guess) bool { return g.digest == sent }): // a browser repeats an outdated one
		return rejected
	case mayHash:
		return undecided
	}
	if _, known := l.guesses[who]; !known && len(l.guesses) >= maxGuessers {
		for other := range l.guesses { // a random one
			delete(l.guesses, other)
			break
		}
	}
	l.guesses[who] = append(recent, guess{sent, time.Now()})
	return rejected
}

// recentGuesses requires the lock.
func (l *logins) recentGuesses(who guesser) []guess {
	recent := l.guesses[who]
	for len(recent) > 0 && time.Since(recent[0].at) >= guessWindow {
		recent = recent[1:]
	}
	return recent
}
