// Package password reads the secret that the password of a route names.
//
// Each line has the form USER:PASSWORD. The password is plain text, or a bcrypt hash as htpasswd -B and Caddy write
// it. Blank lines and those that begin with # are ignored. A user may have several lines, so that an old and a new
// password can overlap. No error quotes a password.
package password

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	maxEntries = 1000
	// maxCost is twice as slow as Caddy's default. A node verifies one hash at a time, for all its routes.
	maxCost = 15
	minCost = 4
	// maxHashesOfUser bounds the work for one wrong password.
	maxHashesOfUser = 2
)

// Entry is one line of a secret.
type Entry struct {
	User     string
	Password string
	Bcrypt   bool // Password is a hash
}

// ErrUnsupportedHash is wrapped by the error for a hash other than bcrypt, such as $apr1$.
var ErrUnsupportedHash = errors.New("the password is a hash other than bcrypt; write the password itself, or hash it with htpasswd -nB")

var (
	bcryptHash = regexp.MustCompile(`^\$2[aby]\$(\d\d)\$[./A-Za-z0-9]{53}$`)
	// otherHash would become a password that everybody knows who has seen the hash. Compose files double each $.
	otherHash = regexp.MustCompile(
		`^(\$\$?(1|2[a-z]?|5|6|7|apr1|g?y|md5|sha1|P|H|scrypt|argon2[a-z]*|pbkdf2[a-z0-9-]*)\$|\{(S?SHA\d*|S?MD5|CRYPT|PLAIN)\})`)
)

// Parse returns the entries of a secret. There is at least one.
func Parse(value []byte) ([]Entry, error) {
	var entries []Entry
	hashes := map[string]int{}
	for i, line := range strings.Split(strings.TrimPrefix(string(value), "\ufeff"), "\n") {
		line = strings.TrimSuffix(line, "\r")
		if strings.TrimSpace(line) == "" || line[0] == '#' {
			continue
		}
		e, err := parseLine(line)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
		if e.Bcrypt {
			hashes[e.User]++
		}
		if hashes[e.User] > maxHashesOfUser {
			return nil, fmt.Errorf("line %d: a user can have at most %d bcrypt hashes", i+1, maxHashesOfUser)
		}
		entries = append(entries, e)
	}
	switch {
	case len(entries) == 0:
		return nil, errors.New("it has no line of the form USER:PASSWORD")
	case len(entries) > maxEntries:
		return nil, fmt.Errorf("%d passwords exceed the limit of %d", len(entries), maxEntries)
	}
	return entries, nil
}

func parseLine(line string) (Entry, error) {
	user, text, found := strings.Cut(line, ":")
	switch {
	case !found || user == "":
		return Entry{}, errors.New("it does not have the form USER:PASSWORD")
	case text == "":
		return Entry{}, errors.New("the password is empty")
	case !utf8.ValidString(line) || strings.ContainsFunc(line, unicode.IsControl):
		return Entry{}, errors.New("it has a control character, or is not UTF-8")
	case user != strings.TrimSpace(user) || text != strings.TrimSpace(text):
		return Entry{}, errors.New("the user or the password begins or ends with a space")
	}
	if match := bcryptHash.FindStringSubmatch(text); match != nil {
		if cost, _ := strconv.Atoi(match[1]); cost < minCost || cost > maxCost {
			return Entry{}, fmt.Errorf("the cost of the bcrypt hash is %d; use %d to %d", cost, minCost, maxCost)
		}
		return Entry{User: user, Password: text, Bcrypt: true}, nil
	}
	if otherHash.MatchString(text) {
		return Entry{}, ErrUnsupportedHash
	}
	return Entry{User: user, Password: text}, nil
}
