package textutil

import (
	"strings"
	"testing"
)

func FuzzErrorLine(f *testing.F) {
	for _, c := range []struct{ before, want, after string }{
		{"        ^^^^^^\n  File \"app.py\", line 3, in <module>\n    raise KeyError(key)\n", "KeyError: 'DATABASE_URL'", ""},
		{"throw error\n^^^^^\n\n", "Error: connect ECONNREFUSED", "\n    at onError (node:net:1) {\n  code: 1\n}\n\nNode.js v20.1.0"},
		{"", "panic: no config", "\n\ngoroutine 1 [running]:\nmain.main()\n\t/app/main.go:4 +0x25"},
		{"Exception in thread \"main\" X\n\tat A.a(A.java:1)\n", "Caused by: java.net.ConnectException", "\n\tat B.b(B.java:2)\n\t... 3 more"},
		{"LOG:  starting\n", "FATAL:  lock file exists", "\nLOG:  database system is shut down"},
		{"starting\n", "no such table", "\n^^^^^^\n"},
		{"\n^^^\n", "", ""},
	} {
		f.Add(c.before + c.want + c.after)
		if got := ErrorLine(c.before + c.want + c.after); got != c.want {
			f.Errorf("got %q, want %q", got, c.want)
		}
	}
	f.Fuzz(func(t *testing.T, output string) {
		if got := ErrorLine(output); !strings.Contains(output, got) || strings.Contains(got, "\n") {
			t.Errorf("%q is not a line of the output", got)
		}
	})
}
