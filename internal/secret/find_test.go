package secret

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// In these variables, « and » enclose what a mask must hide. All the rest must stay readable.
const markedVariables = `DB_PASSWORD=«s3cr»
spring.datasource.password=«kq7Vw2xT»
AWS_SECRET_ACCESS_KEY=«/k/Q7Vw2xT»
URL=postgres://shop:«kq7Vw2xT»@db.internal/shop
URL=postgres://shop:«p@ss/w:r#d?x»@db:5432/shop
URL=postgres://shop:«1234/kq7V=»@db/shop
URL=postgres://shop@azure:«kq7V»@db/shop?user=a@b
URL=«postgres»://shop:«postgres»@db
URL=postgres://shop:«kq7V w2xT»@db/shop
URL=redis://:«kq7V»@[::1]:6379
URL=mongodb://shop:«kq7V»@a:1,b:2/shop
URLS=amqp://a:«kq7V»@one,amqp://two:5672,amqp://b:«w2xT»@three
REPO=https://«ghp_kq7Vw2xTz9pL4mN»:«x-oauth-basic»@git.test/a/b.git@v1
SENTRY_DSN=https://«abcdef012345»@o1.sentry.test/42
DSN=shop:«k@q7/V:w»@tcp(db:3306)/shop?tag=a@b
DSN=shop:«kq7V»@/shop
DSN=shop:«12,3@kq7V»@db:3306
URL=postgres://shop:«secret2024»@db/shop_2024
DSN=host=db password=«kq7V;w&2» user=shop
DSN=host=db password = '«kq7V \' w2»' user=shop
DSN=Server=db;Password=«kq7V w2»;User Id=shop
DSN=Server=db;PWD={«kq;}}7V»};UID=shop
DSN=AccountName=shop;AccountKey=«kq7Vw2/xT==»;EndpointSuffix=test
DSN=cache:6379,password=«kq7V»,ssl=true
JDBC=jdbc:mysql://db:3306/shop?user=a@b&password=«kq7V»&ssl=true
JDBC=jdbc:sqlserver://db:1433;user=a@b;password=«kq7V»
JDBC=jdbc:oracle:thin:shop/«kq7V»@//db:1521/shop
API=https://api.test/v1?api_key=«kq7Vw2»&sig=«z9pL4m»&region=europe
RPC=https://rpc.test/v3/«9aa3d95b3bc440fa88ea12eaa4456161»
ALERTS=https://hooks.chat.test/«services/T0/B0/abcdefgh»
WEBHOOK_URL=https://chat.test/«abcdefgh»
OPTIONS=-Xmx1g -Ddb.password=«kq7V» --requirepass «w2xTz9» --port 6379
HEADERS=Authorization=Bearer «kq7Vw2xT»
CONFIG={"auth":{"host":"db.internal","password":"«kq7V»"}}
PWD=/Shop
USE_TOKENS=true
ALLOW_EMPTY_PASSWORD=false
TLS_KEY=/etc/shop/key.pem
TLS_KEY=/Shop.pem
APNS_KEY=./AuthKey_7V2X.p8
GOOGLE_APPLICATION_CREDENTIALS=serviceAccount.json
SECRET_KEY=«super.secret.key»
DB_PASSWORD=«/Hunter2.key»
KEY_PREFIX=production
KEYCLOAK_REALM=production
TOKEN_URL=https://login.test/oauth2/token
WEBHOOK_URL=https://shop.test/
URL=postgres://shop_owner@db/shop_production_2024
URL=http://registry:4873/@scope/name
VOTERS=1@kafka1:9093,2@kafka2:9093,3@kafka3:9093
IMAGE=redis:7@sha256:0123
CONTACT=mailto:admin@shop.test
JDBC=jdbc:oracle:thin:@db:1521:shop`

var unmark = strings.NewReplacer("«", "", "»", "").Replace

func maskOf(env ...string) (m Mask) {
	m.AddCredentials(FindAll(env))
	return m
}

func TestFindHidesCredentialsAndNothingElse(t *testing.T) {
	marks := regexp.MustCompile("«.*?»")
	for line := range strings.SplitSeq(markedVariables, "\n") {
		entry := unmark(line)
		if got, want := maskOf(entry).Apply(entry), marks.ReplaceAllString(line, Redacted); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestMaskHidesOtherFormsOfACredential(t *testing.T) {
	keyLine := strings.Repeat("MIIE", 16)
	for entry, forms := range map[string][]string{
		"URL=db://a:k%40q+7%2fV@db":                   {"k@q+7/V", "k@q 7/V", "k%40q%2B7%2FV"},
		"URL=db://a:kq7V/w2xT@db":                     {"kq7V", "w2xT"},
		"URL=db://a:hunter/tiger@mouse#house@db":      {"hunter", "tiger", "mouse", "house"},
		`PASSWORD=k "q&7`:                             {"k%20%22q%267", "k+%22q%267", "k%20%22q&7", `k \"q&7`},
		`DSN=password='kq\'7V'`:                       {"kq'7V"},
		"API_KEYS=abcdefgh,efghijkl":                  {"abcdefgh", "abcdefghijkl"},
		"HOOK=https://chat.test/a/abcdefgh":           {"abcdefgh"},
		"PEM=-----BEGIN PRIVATE KEY-----\n" + keyLine: {keyLine},
	} {
		for _, form := range forms {
			if got := maskOf(entry).Apply(form); got != Redacted {
				t.Errorf("%s: %s is shown as %s", entry, form, got)
			}
		}
	}
}

func TestMaskHidesCredentialsAsOtherLanguagesQuoteThem(t *testing.T) {
	for _, c := range []struct{ encoder, password, printed string }{
		{"json_encode of PHP", "kq7V/w2+xT", `kq7V\/w2+xT`},
		{"json_encode of PHP", "kä7V/w2&xT", `k\u00e47V\/w2&xT`},
		{"json.dumps of Python", "kä7V/&\"🔑", `k\u00e47V/&\"\ud83d\udd11`},
		{"repr of Python", `kq'7V"w\2`, `kq\'7V"w\\2`},
	} {
		if got := maskOf("PASSWORD=" + c.password).Apply(c.printed); got != Redacted {
			t.Errorf("%s: %s is shown as %s", c.encoder, c.password, got)
		}
	}
}

func TestPasswordIsSplitOnlyAtTheDelimitersOfAURL(t *testing.T) {
	mask := maskOf("URL=db://shop:prod5432@kq7Vsw2x@db")
	got := mask.Apply("cannot reach kq7Vsw2x on port 5432")
	if want := "cannot reach " + Redacted + " on port 5432"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestMaskHidesAPrivateKeyThatWasStoredOnOneLine(t *testing.T) {
	line := strings.Repeat("MIIEvQIBADANBgk/", 4)
	key := `-----BEGIN PRIVATE KEY-----\n` + line + `\n-----END PRIVATE KEY-----\n`
	account := `{"private_key": "` + key + `"}`
	for _, value := range []string{key, account, strings.ReplaceAll(account, "/", `\/`)} {
		if got := maskOf("ACCOUNT=" + value).Apply(line); got != Redacted {
			t.Errorf("%s: the decoded key is shown as %s", value, got)
		}
	}
}

func TestMaskHidesPiecesAtACut(t *testing.T) {
	if got := maskOf("KEY=abcdefghij").ApplyCut("efghij and abcde"); got != Redacted+" and "+Redacted {
		t.Errorf("got %q", got)
	}
}

func TestArgumentsAreLimitedBeforeTheyExpand(t *testing.T) {
	values := map[string]string{"K": strings.Repeat("a", 60000)}
	for _, c := range []struct {
		args, references int
		fits             bool
	}{{20, 2, true}, {1, 3, false}, {2000, 1, false}} {
		args := slices.Repeat([]string{strings.Repeat(ArgReference("K"), c.references)}, c.args)
		if err := CheckArgs(args, values); (err == nil) != c.fits {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func FuzzFind(f *testing.F) {
	for line := range strings.SplitSeq(markedVariables, "\n") {
		f.Add(unmark(line))
	}
	f.Fuzz(func(t *testing.T, entry string) {
		if size := len(strings.Join(FindAll([]string{entry}), "")); size > 10*len(entry) {
			t.Errorf("found %d bytes in %d", size, len(entry))
		}
	})
}

func BenchmarkMaskOfAnEnvironment(b *testing.B) {
	env := strings.Split(unmark(markedVariables), "\n")
	for b.Loop() {
		maskOf(env...)
	}
}
