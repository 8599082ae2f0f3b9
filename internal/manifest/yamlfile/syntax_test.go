package yamlfile

import (
	"runtime"
	"strings"
	"testing"
)

func TestValuesAreReadAsWritten(t *testing.T) {
	for name, c := range map[string]struct{ src, want string }{
		"tab in a plain scalar":   {"a: one\ttwo", `{"a":"one\ttwo"}`},
		"tab in quotes":           {"a: [\"-d'\t' x\", '\t']", `{"a":["-d'\t' x","\t"]}`},
		"tab-only line":           {"a: b\n\t\nc: d", `{"a":"b","c":"d"}`},
		"commented-out last item": {"a:\n- b\n- # c\nd: e", `{"a":["b",null],"d":"e"}`},
		"redefined anchor":        {"x-a: &l info\nx-b: &e {L: *l}\nx-c: &l debug\na: *e\nb: *l", `{"a":{"L":"info"},"b":"debug"}`},
		"braces in folded text":   {"a: awk\n  {x:y}", `{"a":"awk {x:y}"}`},
		"Unicode line breaks":     {"a: \"x\u0085y\u2028z\x1b\"", "{\"a\":\"x\u0085y\\u2028z\\u001b\"}"},
		"surrogate pair":          {`{"a":"\ud83d\ude00 \\ud83d"}`, `{"a":"😀 \\ud83d"}`},
		"no space after a colon":  {`{a:[1],b:{c:"d e"},f:'it''s {g:h}'}`, `{"a":[1],"b":{"c":"d e"},"f":"it's {g:h}"}`},
		"empty value after comma": {"{a: 1s,b: ,c: 2,d: }", `{"a":"1s","b":null,"c":2,"d":null}`},
		"dash as an argument":     {"a: [cat, -, --]", `{"a":["cat","-","--"]}`},
		"hash after dashes":       {"a: [cat, -]\nb: --#c", `{"a":["cat","-"],"b":"--#c"}`},
		"comment after a quote":   {`a: "b"#c`, `{"a":"b"}`},
		"numbers":                 {"[0x1F, 0o17, 017, -0_10, 007, 09, 1_000, +1, .5, 2001-01-01, 1:30]", `[31,15,"017","-0_10",7,"09",1000,1,0.5,"2001-01-01","1:30"]`},
	} {
		if f, err := Parse("f", []byte(c.src)); err != nil {
			t.Errorf("%s: %v", name, err)
		} else if got := string(f.JSON()); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestLimitsApplyBeforeExpansion(t *testing.T) {
	aliases := "\nb: [" + strings.Repeat("*a, ", 5000) + "]"
	for name, src := range map[string]string{
		"long string": "a: &a " + strings.Repeat("x", 100_000) + aliases,
		"long key":    "a: &a [" + strings.Repeat("{"+strings.Repeat("k", 1000)+": 1}, ", 10) + "]" + aliases,
		"long list":   "a: &a [" + strings.Repeat("1, ", 1000) + "]" + aliases,
		"documents":   strings.Repeat("---\na: &a "+strings.Repeat("x", 3000)+aliases+"\n", 2),
		"many keys":   strings.Repeat("?\n", MaxValues+1),
		"many values": "[" + strings.Repeat("1,", 2*MaxValues) + "1]",
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := ParseAll("f", []byte(src))
		runtime.ReadMemStats(&after)
		if err == nil || !strings.Contains(err.Error(), "limit") {
			t.Errorf("%s: got %v, want an error that names the limit", name, err)
		}
		if mb := (after.TotalAlloc - before.TotalAlloc) >> 20; mb > 64 {
			t.Errorf("%s: allocated %d MiB", name, mb)
		}
	}
}

func TestMissingQuotesGiveOneErrorThatSaysSo(t *testing.T) {
	for _, src := range []string{
		"schedule:\n  cron: */5 * * * *\n", "cron: * * * * *", "schedule: {cron: */5 * * * *}", "schedule: */5 * * * *", "cron: @daily",
		"schedule: {cron: 0 9 * * 1,3,5}", "schedule: {cron: 0,30 * * * *}", "{cron: 0 9 * * MON,FRI, time_zone: UTC}",
		"args: [*.txt]", "args:\n- *.txt", "args: [-h, *]", "env: {HOSTS: a,b}",
	} {
		_, err := Parse("f", []byte(src))
		if errs, _ := err.(Errors); len(errs) != 1 || !strings.Contains(errs[0].Message, "quotes") {
			t.Errorf("%q: %v", src, err)
		}
	}
}
