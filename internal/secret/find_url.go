package secret

import (
	"cmp"
	"regexp"
	"strings"
)

// Package url is of no use here: a program is most likely to print a URL when its password makes it invalid.

var (
	// certainHost matches the text after an @ if that can hardly be more of a password.
	certainHost = regexp.MustCompile(`^([\w-]+(\.[\w-]+)+[/,]|[\w.-]+:\d+[/,]|[\w.:/-]*[?;]\w+=)`)
	// portAndPath matches what only seems to be a password in host:4873/@scope or host:80/?to=a@b.
	portAndPath = regexp.MustCompile(`^\d{1,5}((/.*)?[?;]\w+=.*|(/.*)?/)$`)
	// spacedPassword matches a URL without its scheme if its password has spaces.
	spacedPassword = regexp.MustCompile(`^[\w.-]*:[A-Za-z][^@\s]*( [^@\s]+)+@\S+`)
	// nextScheme matches the beginning of the next URL of a list.
	nextScheme = regexp.MustCompile(`[,;|][\w+:]*$`)
	// dsnPassword matches the password of Oracle's USER/PASSWORD@HOST, or of USER:PASSWORD@HOST as in Go's MySQL driver.
	dsnPassword = regexp.MustCompile(`^(?:jdbc:oracle:\w+:\w+/|[\w.@-]*:)(.+)@`)
	// memberList matches ID@HOST:PORT,ID@HOST:PORT, which only resembles a DSN. Kafka lists its voters in that way.
	memberList = regexp.MustCompile(`^([\w-]+@[\w.-]+:\d+(, ?|$))+$`)
)

// findInURLs searches the user information and the paths of all URLs in a variable.
func findInURLs(name, value string) (found []string) {
	if !strings.Contains(value, "://") {
		return nil
	}
	isSecretURL := containsAny("_"+strings.ToUpper(name), "HOOK", "SECRET", "_PING", "HEARTBEAT")
	pieces := strings.Split(value, "://")
	for i := 1; i < len(pieces); i++ {
		hasScheme := func(scheme string) bool {
			return strings.HasSuffix(pieces[i-1], scheme) || strings.HasSuffix(pieces[i-1], scheme+"s")
		}
		address := cmp.Or(spacedPassword.FindString(pieces[i]), prefixBefore(pieces[i], whiteSpace))
		address, _, _ = strings.Cut(address, `",`) // the end of a string in JSON
		if i+1 < len(pieces) {
			address = nextScheme.ReplaceAllString(address, "")
		}
		user, password, location := splitUserInfo(address)
		userIsKey := password == "" && len(user) >= minKey && (hasScheme("http") || hasScheme("nats") || hasScheme("redis"))
		if userIsKey || looksRandom(user) {
			found = append(found, user)
		}
		found = append(found, withFragments(password)...)
		if hasScheme("http") || hasScheme("ws") {
			found = append(found, findInPath(location, isSecretURL || strings.Contains(location, "hook"))...)
		}
	}
	return found
}

// splitUserInfo splits a URL without its scheme. The user may contain an @, and the password any character.
func splitUserInfo(address string) (user, password, location string) {
	pieces := strings.Split(address, "@")
	host := 1
	for host+1 < len(pieces) && !certainHost.MatchString(pieces[host]) {
		host++
	}
	user, password, _ = strings.Cut(strings.Join(pieces[:host], "@"), ":")
	if len(pieces) == 1 || strings.ContainsAny(user, "/?;[") || portAndPath.MatchString(password) {
		return "", "", address
	}
	return user, password, strings.Join(pieces[host:], "@")
}

// withFragments returns a password and the parts of it that a parser may quote as an invalid host or port.
func withFragments(password string) []string {
	if password == "" {
		return nil
	}
	return append(longParts(password, ":/?#@", minPassword), password)
}

// findInPath returns the keys in HOST/PATH. Of a webhook, everything after the host is secret.
func findInPath(location string, isWebhook bool) (found []string) {
	_, path, _ := strings.Cut(prefixBefore(location, `"'`), "/")
	if isWebhook && len(path) >= minKey {
		found = append(found, path)
	}
	for _, part := range longParts(path, "/?&=:#", minPart) {
		if looksRandom(part) || isWebhook && strings.HasSuffix(path, part) {
			found = append(found, part)
		}
	}
	return found
}

// findInDSN searches a data source name that has no scheme.
func findInDSN(value string) []string {
	if !strings.Contains(value, "@") || containsAny(value, "://", "mailto:", "@sha256:", ": ") || memberList.MatchString(value) {
		return nil
	}
	if user, _, found := strings.Cut(value, "@tcp("); found { // a parameter may have another @
		value = user + "@"
	}
	match := dsnPassword.FindStringSubmatch(value)
	if match == nil || strings.HasPrefix(match[1], "oracle:") {
		return nil
	}
	return withFragments(match[1])
}

// looksRandom tells a generated key from a name by how often it alternates between digits, small letters and capitals.
func looksRandom(text string) bool {
	const minLength, minChanges = 16, 6
	changes := 0
	for i := 1; i < len(text); i++ {
		a, b := classOf(text[i-1]), classOf(text[i])
		if a != b && min(a, b) != otherClass {
			changes++
		}
	}
	return len(text) >= minLength && changes >= minChanges
}

type class int

const (
	otherClass class = iota
	digitClass
	lowerClass
	upperClass
)

func classOf(c byte) class {
	switch {
	case '0' <= c && c <= '9':
		return digitClass
	case 'a' <= c && c <= 'z':
		return lowerClass
	case 'A' <= c && c <= 'Z':
		return upperClass
	}
	return otherClass
}
