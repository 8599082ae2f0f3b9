package compose

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/supnode/supnode/internal/secret"
	sup "github.com/supnode/supnode/supervisor"
)

func TestCredentialsInCommandsBecomeSecrets(t *testing.T) {
	const env = "PASS=s3cret\nNO_PASS=\nWEAK_PASS=redis\nODD_PASS='s3cret &x'\nURL=pg://u:s3cret@db\nUSE_KEY='-a -b'"
	for fields, want := range map[string]string{
		`command: 'redis-server --requirepass ${PASS}'`: `["redis-server","--requirepass","${SECRET:PASS}"]`,
		`command: -p$PASS`:                                        "the host's process list shows it",
		`command: [redis, $WEAK_PASS]`:                            `["redis","${SECRET:WEAK_PASS}"]`,
		`command: 'sh -c "a $$PASS $PASS"'`:                       `"a $PASS ${SECRET:PASS}"]`,
		`entrypoint: a --db=$URL`:                                 `"command":"a","args":["--db=${SECRET:URL}"]`,
		`command: 'a ${PASS:+-p $PASS} ${NO_PASS:+-q $NO_PASS}'`:  `["a","-p","${SECRET:PASS}"]`,
		`command: 'a $NO_PASS "$NO_PASS"'`:                        `["a",""],"init":false,"network"`,
		`command: '${NO_PASS:-s3cret1} ${NO_PASS:-s3cret2}'`:      `["${SECRET:NO_PASS}","${SECRET:NO_PASS_}"]`,
		`command: '$${SECRET:PASS} $PASS'`:                        `["$${SECRET:PASS}","${SECRET:PASS_}"]`,
		`command: a $ODD_PASS`:                                    "although Docker would split",
		`command: $USE_KEY $PASS, x-supnode: {accept: [USE_KEY]}`: `["-a","-b","${SECRET:PASS}"]`,
		`command: a $PASS, healthcheck: {test: [CMD, b, $PASS]}`:  `"ready":{"command":["b","${SECRET:PASS}"]`,
		`scale: 2, healthcheck: {test: b $PASS | c}`:              `["/bin/sh","-c","b ${SECRET:PASS} | c"]`,
		// Earlier releases accept these, so their manifests must not change.
		`healthcheck: {test: b $PASS}`:                            "the healthcheck of a is ignored",
		`command: a $PASS, profiles: [p]`:                         "cannot use the inactive service a",
		`command: a $WEAK_PASS, x-supnode: {accept: [WEAK_PASS]}`: `["a","redis"],"init":false,"network"`,
	} {
		r, err := convertText(t, "services: {b: {image: x}, a: {image: x, "+fields+"}}", Known{}, ".env", env)
		if err != nil {
			t.Errorf("%s: %v", fields, err)
		} else if got := fmt.Sprint(string(r.Manifest), r.Warnings, r.Notes); !strings.Contains(got, want) || strings.Contains(got, "s3cret") || strings.Contains(got, "env_secret") {
			t.Errorf("%s: got %s", fields, got)
		}
	}
}

// expandedArgs returns the args of each service as its node would expand them.
func expandedArgs(r *Result) (all []string) {
	var manifest struct{ Children []sup.ExecArgs }
	must(0, json.Unmarshal(r.Manifest, &manifest))
	for _, c := range manifest.Children {
		for name, stored := range c.ArgSecrets {
			c.ArgSecrets[name] = strings.TrimSuffix(string(r.Secrets[stored]), "\n")
		}
		all = append(all, secret.ExpandArgs(c.Args, c.ArgSecrets)...)
	}
	return all
}

func TestIncludedProjectsKeepTheirOwnCredentials(t *testing.T) {
	r := must(convertText(t, "include: [a/c.yaml, b/c.yaml]", Known{},
		"a/c.yaml", "services: {a: {image: x, command: $PASS}}", "a/.env", "PASS=one",
		"b/c.yaml", "services: {b: {image: x, command: $PASS}}", "b/.env", "PASS=two"))
	if got := expandedArgs(r); !slices.Equal(got, []string{"one", "two"}) {
		t.Errorf("got %q", got)
	}
}

func FuzzCredentialArrivesVerbatim(f *testing.F) {
	for _, value := range []string{"", `a "b' \c $d ${PORT} ${SECRET:PASS} %41;&`, "line\n", "\uE002A=41\uE003"} {
		f.Add(value)
	}
	file := File{"compose.yaml", []byte("{name: p, services: {a: {image: x, command: [$PASS, 'redis://:${PASS}@db']}}}")}
	f.Fuzz(func(t *testing.T, value string) {
		if !utf8.ValidString(value) || len(value) >= sup.MaxSecret || strings.Contains(value, "\uE000") {
			t.Skip()
		}
		p := must(Load(t.Context(), Options{Files: []File{file}, Environ: []string{"PASS=" + value}}))
		if got := expandedArgs(must(p.Convert(Known{}))); !slices.Equal(got, []string{value, "redis://:" + value + "@db"}) {
			t.Errorf("got %q", got)
		}
	})
}

func TestCredentialWarningNamesTheLineOfItsUse(t *testing.T) {
	const text = "services:\n  a:\n    image: x\n    entrypoint: a $A_PASS\n    command:\n    - b\n    - $B_PASS\n    - $C_PASS\n"
	r := must(convertText(t, text, Known{}, ".env", "A_PASS=one\nB_PASS=two\nC_PASS=three"))
	for _, want := range []string{"line 4: A_PASS is stored", "line 5: B_PASS is stored", "line 5: C_PASS is stored"} {
		if !strings.Contains(fmt.Sprint(r.Warnings), want) {
			t.Errorf("got %q, want %q", r.Warnings, want)
		}
	}
}
