package httpproxy

import (
	"bytes"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/secret/password"
)

// Passwords is what a node knows about the secret that a route's password names. It is immutable.
type Passwords struct {
	// ID stands for the secret's name in cookies and realms.
	ID string `cbor:"1,keyasint"`
	// Key salts the digests and signs the sessions. It changes with each put of the secret.
	Key     []byte              `cbor:"2,keyasint"`
	Digests [][]byte            `cbor:"3,keyasint,omitempty"` // of the plain passwords, sorted
	Hashes  map[string][][]byte `cbor:"4,keyasint,omitempty"` // of bcrypt, by user
}

// NewPasswords reads a version of a secret. All servers get the same result, so that every node accepts the sessions
// of the others. Visitors do not know the cluster's ID, so a cookie does not help to guess a password.
func NewPasswords(cluster, name string, version int64, value []byte) (*Passwords, error) {
	entries, err := password.Parse(value)
	if err != nil {
		return nil, err
	}
	id := sha256.Sum256(fmt.Appendf(nil, "%s %s", cluster, name))
	key := sha256.Sum256(fmt.Appendf(nil, "%s %s %d %s", cluster, name, version, value))
	p := &Passwords{ID: hex.EncodeToString(id[:4]), Key: key[:], Hashes: map[string][][]byte{}}
	for _, e := range entries {
		if e.Bcrypt {
			p.Hashes[e.User] = append(p.Hashes[e.User], []byte(e.Password))
		} else {
			d := p.digest(e.User, e.Password)
			p.Digests = append(p.Digests, d[:])
		}
	}
	slices.SortFunc(p.Digests, bytes.Compare)
	return p, nil
}

// equal reports whether both are the same version of one secret. Either may be nil.
func (p *Passwords) equal(other *Passwords) bool {
	return p != nil && other != nil && bytes.Equal(p.Key, other.Key)
}

// digest stands for a user and a password. Clients do not know the salt, so the time of a comparison tells them nothing.
type digest [sha256.Size]byte

func (p *Passwords) digest(user, password string) digest {
	text := p.keyed('p')
	return sha256.Sum256(append(append(append(text, user...), ':'), password...))
}

// keyed begins the input of a hash. Each purpose has its own letter.
func (p *Passwords) keyed(purpose byte) []byte {
	return append(append(make([]byte, 0, 2*sha256.BlockSize), p.Key...), purpose)
}

func (p *Passwords) has(d digest) bool {
	_, found := slices.BinarySearchFunc(p.Digests, d[:], bytes.Compare)
	return found
}

// A session lets a browser use the header Authorization for the app, and open WebSockets, for which not all browsers
// send a password. Its cookie holds the expiry, the beginning of the password's digest, and a signature of both and
// the host. All routes of a host that name the same secret share it.
const (
	sessionPrefix                         = "supnode_login_"
	sessionLifetime                       = 30 * 24 * time.Hour
	expiryBytes, tagBytes, signatureBytes = 8, 8, 16
)

// sign is a keyed hash. Truncation rules out the extension of a message, so it does not need HMAC's second pass.
func (p *Passwords) sign(content []byte, host string) []byte {
	sum := sha256.Sum256(append(append(p.keyed('s'), content...), host...))
	return sum[:signatureBytes]
}

// newCookie returns the value of a header Set-Cookie.
func (p *Passwords) newCookie(right digest, host string, now time.Time, secure bool) string {
	raw := make([]byte, 0, expiryBytes+tagBytes+signatureBytes)
	raw = append(binary.BigEndian.AppendUint64(raw, uint64(now.Add(sessionLifetime).Unix())), right[:tagBytes]...)
	attributes := "; Path=/; HttpOnly; SameSite=Lax"
	if secure {
		attributes = "; Path=/; HttpOnly; SameSite=Lax; Secure"
	}
	return sessionPrefix + p.ID + "=" + base64.RawURLEncoding.EncodeToString(append(raw, p.sign(raw, host)...)) + attributes
}

// maxSessions bounds the cookies with one name that are verified. A sibling domain can add some.
const maxSessions = 4

// session returns the beginning of the digest with which a request's session began, if it has a valid one.
func (p *Passwords) session(r *http.Request, host string, now time.Time) (tag []byte, ok bool) {
	if !hasSession(r.Header) {
		return nil, false
	}
	cookies := r.CookiesNamed(sessionPrefix + p.ID)
	for _, c := range cookies[:min(len(cookies), maxSessions)] {
		raw, err := base64.RawURLEncoding.Strict().DecodeString(c.Value)
		if err != nil || len(raw) != expiryBytes+tagBytes+signatureBytes {
			continue
		}
		content, signature := raw[:expiryBytes+tagBytes], raw[expiryBytes+tagBytes:]
		if subtle.ConstantTimeCompare(signature, p.sign(content, host)) == 1 && now.Unix() < int64(binary.BigEndian.Uint64(content)) {
			return content[expiryBytes:], true
		}
	}
	return nil, false
}

func hasSession(h http.Header) bool {
	return slices.ContainsFunc(h["Cookie"], func(line string) bool { return strings.Contains(line, sessionPrefix) })
}

// repeatsLogin reports whether a request has the password with which one of its sessions began. Browsers send it to
// the other routes of the host too. Comparing it with the secret would let an open route answer unlimited guesses.
func (h *Host) repeatsLogin(r *http.Request, now time.Time) bool {
	if len(h.Passwords) == 0 {
		return false
	}
	user, password, isBasic := r.BasicAuth()
	return isBasic && slices.ContainsFunc(h.Passwords, func(p *Passwords) bool {
		tag, ok := p.session(r, canonicalHost(r.Host), now)
		if !ok {
			return false
		}
		sent := p.digest(user, password)
		return bytes.HasPrefix(sent[:], tag)
	})
}

// removeSessions leaves the other cookies as they are, even those that package http considers invalid.
func removeSessions(h http.Header) {
	if !hasSession(h) {
		return
	}
	var lines []string
	for _, line := range h["Cookie"] {
		pairs := slices.DeleteFunc(strings.Split(line, ";"), func(pair string) bool {
			return strings.HasPrefix(strings.TrimSpace(pair), sessionPrefix)
		})
		if rest := strings.TrimSpace(strings.Join(pairs, ";")); rest != "" {
			lines = append(lines, rest)
		}
	}
	h["Cookie"] = lines
}
