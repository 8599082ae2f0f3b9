package secret

import (
	"regexp"
	"slices"
	"strings"
)

var (
	sensitiveName = regexp.MustCompile(`(?i)PASS|SECRET|TOKEN|KEY|_PWD?$`)
	// harmlessWord matches the products and words that only contain a sensitive one.
	harmlessWord = regexp.MustCompile(
		`(?i)KEY(CLOAK|DB|STONE|SPACE|BOARD)|(^|_)(VAL|MISS|MON)KEY|PASS(BOLT|ENGER|PORT|IVE)|(^|_)(BY|COM)PASS|TOKENIZER`)
	// settingName matches a setting that concerns a credential without being one, such as TLS_KEY_FILE.
	settingName = regexp.MustCompile(`(?i)_(VERSION|TAG|IMAGE|PORT|HOST|DIR|PATH|FILE)$`)
)

// Sensitive reports whether the name of a variable suggests that it holds a credential.
func Sensitive(name string) bool {
	if strings.HasSuffix(strings.ToUpper(name), "SECRET_PATH") { // often the secret part of a URL
		return true
	}
	return sensitiveName.MatchString(harmlessWord.ReplaceAllString(name, "")) && !settingName.MatchString(name)
}

// These lists refine Sensitive for masks. They hold the ends of names, in upper case.
var (
	passwordEndings = strings.Fields("PASSWORD PASSWD PASSPHRASE _PASS _PWD _PW")
	otherEndings    = strings.Fields("_AUTH _AUTHORIZATION CREDENTIAL CREDENTIALS _SALT _PEPPER _SIG _SIGNATURE _SAS _PAT _JWT")
	settingEndings  = strings.Fields(`_URL _URI _ENDPOINT _HOSTS _HOSTNAME _DOMAIN _SERVER _ADDR _ADDRESS _ISSUER _AUDIENCE _REGION
		_NAME _USER _USERNAME _PREFIX _TYPE _MODE _METHOD _ALGORITHM _PROVIDER _BACKEND _TTL _TIMEOUT _EXPIRY _LIFETIME _SECONDS
		_LENGTH _SIZE _LIMIT MAX_TOKENS _SORT_KEY _PARTITION_KEY _CACHE_KEY`)
)

var (
	wordSeparators = strings.NewReplacer("-", "_", ".", "_")
	// settingValue matches a switch or the path of a file. A key in Base64 can begin with a slash too, but has capitals.
	settingValue = regexp.MustCompile(`^((?i:true|false|none|null|enabled|disabled|required|optional)|\.{0,2}(/[a-z0-9_.-]+){2,})$`)
	// keyFile matches the path of a file with a key. Neither Base64 nor a token begins with a slash and has a dot.
	keyFile = regexp.MustCompile(`^\.{0,2}/[\w./-]+\.(json|pem|key|crt|p8|p12|pfx|jks)$`)
)

// Shorter values would match too much ordinary text.
const (
	minPassword = 4
	minKey      = 6
	minPart     = 8 // of a list or a path
)

// credentialLength returns the length from which the value of a variable or parameter counts as a credential, or 0
// if the name does not suggest one.
func credentialLength(name string) int {
	name = "_" + wordSeparators.Replace(strings.ToUpper(name))
	endsIn := func(ending string) bool { return strings.HasSuffix(name, ending) }
	switch {
	case slices.ContainsFunc(passwordEndings, endsIn):
		return minPassword
	case slices.ContainsFunc(otherEndings, endsIn):
		return minKey
	case !containsAny(name, "PASS", "SECRET", "TOKEN", "KEY"): // spares most names the regular expressions
		return 0
	case Sensitive(name) && !slices.ContainsFunc(settingEndings, endsIn):
		return minKey
	}
	return 0
}

// isCredential reports whether a whole value is a credential, given the credentialLength of its name.
func isCredential(value string, minLength int) bool {
	return minLength > 0 && len(value) >= minLength && !settingValue.MatchString(value)
}

// isPathVariable reports whether a variable holds a path, although its name suggests a credential. A person may
// choose any text as a password, so only a key can be the name of a key's file instead.
func isPathVariable(name, value string) bool {
	namesKey := strings.HasSuffix(name, "_KEY") || strings.HasSuffix(name, "CREDENTIALS")
	isKeyFile := namesKey && !containsAny(name, "PASS", "SECRET") && keyFile.MatchString(value)
	return isKeyFile || name == "PWD" || name == "GOOGLE_APPLICATION_CREDENTIALS" && strings.HasSuffix(value, ".json")
}

func containsAny(text string, words ...string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(text, word) })
}
