package secret

import (
	"fmt"
	"strings"
	"testing"
)

func TestMaskHidesLinesThatHavePassedATerminal(t *testing.T) {
	var m Mask
	m.Add([]byte("one\ntwo\n"))
	if got := m.Apply("key one\r\ntwo."); got != "key "+Redacted+"." || m.Longest() < len("one\r\ntwo") {
		t.Errorf("got %q, and a longest value of %d bytes", got, m.Longest())
	}
}

func TestMaskHidesEveryPercentEncoding(t *testing.T) {
	for _, c := range []struct{ encoder, password, printed string }{
		{"encodeURIComponent of JavaScript", "kq7V!z9#(p)", "kq7V!z9%23(p)"},
		{"encodeURI of JavaScript", "kq7V +z9|p", "kq7V%20+z9%7Cp"},
		{"URLSearchParams of JavaScript", "kq7V *z9~+", "kq7V+*z9%7E%2B"},
		{"quote of Python", "kq7V/z9@ä", "kq7V/z9%40%C3%A4"},
		{"small hexadecimal digits", "kq7V/z9", "kq7V%2fz9"},
	} {
		var whole Mask
		whole.Add([]byte(c.password))
		for _, m := range []Mask{whole, maskOf("PASSWORD=" + c.password)} {
			if got := m.Apply("a%20b+" + c.printed + "@db 5%"); got != "a%20b+"+Redacted+"@db 5%" {
				t.Errorf("%s: got %s", c.encoder, got)
			}
		}
	}
	if got := maskOf("PASSWORD=41kq#7V").Apply("100%41kq%237V"); got != "100%"+Redacted {
		t.Errorf("after a stray percent sign: got %s", got)
	}
}

func TestMaskHidesAnEncodedValueThatALimitCuts(t *testing.T) {
	const printed = "kq7V!w2xT%23z9pL!m4Rb%23c8Yd!"
	m := maskOf("PASSWORD=kq7V!w2xT#z9pL!m4Rb#c8Yd!")
	for at := range len(printed) {
		for _, shown := range []string{m.ApplyCut(printed[:at]), m.ApplyCut(printed[at:]), string(m.From([]byte(printed), at))} {
			if len(strings.ReplaceAll(shown, Redacted, "")) >= minPassword+escapeLength-1 { // a cut escape may precede a short piece
				t.Errorf("cut at %d: got %s", at, shown)
			}
		}
	}
}

// Each bit of escaped decides whether a byte of the password is encoded.
func FuzzMaskOfAnEncodedPassword(f *testing.F) {
	f.Add("kq7V !#+%41", uint64(0b1010), "mongodb://a%20b:")
	f.Fuzz(func(t *testing.T, password string, escaped uint64, before string) {
		password = strings.TrimSpace(password)
		var m Mask
		m.Add([]byte(password))
		text := []byte(before + "://")
		start := len(text)
		for i, c := range []byte(password) {
			if c == '%' || escaped>>(i%64)&1 == 1 {
				text = fmt.Appendf(text, "%%%02X", c)
			} else {
				text = append(text, c)
			}
		}
		if got := string(m.From(text, start)); password != "" && got != Redacted {
			t.Errorf("%q is shown as %q", text, got)
		}
		m.ApplyCut(before) // must not panic
	})
}

func TestPasswordsThatLookLikeKeyFilesStayHidden(t *testing.T) {
	for _, name := range []string{"DB_PASSWORD_OLD", "PGPASS", "WEBHOOK_SECRET_PATH", "SECRET_KEY"} {
		if got := maskOf(name + "=/Hunter2.key").Apply("/Hunter2.key"); got != Redacted {
			t.Errorf("%s: got %s", name, got)
		}
	}
}
