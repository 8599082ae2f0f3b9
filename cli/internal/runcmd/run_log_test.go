package runcmd

import (
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/api/httpclient"
)

func TestLogContinuesEachStreamWhereTheConnectionEnded(t *testing.T) {
	var stdout, stderr strings.Builder
	p := logPrinter{stdout: &stdout, stderr: &stderr, skip: byteCounts{stdout: 1, stderr: 3}}
	for _, rec := range []httpclient.LogRecord{
		{Data: []byte("AB12CD"), Split: true, Stderr: [][2]int{{0, 2}, {4, 6}}},
		{Note: "a note"},
		{Data: []byte("3E4"), Split: true, Stderr: [][2]int{{1, 2}}},
	} {
		if err := p.print(rec); err != nil {
			t.Fatal(err)
		}
	}
	if stdout.String() != "234" || stderr.String() != "DE" || p.merged {
		t.Errorf("got %q and %q, merged = %t; want 234 and DE", &stdout, &stderr, p.merged)
	}
	if err := p.print(httpclient.LogRecord{Data: []byte("x"), Split: true, Stderr: [][2]int{{0, 2}}}); err == nil {
		t.Error("offsets beyond the data were accepted")
	}
	if err := p.print(httpclient.LogRecord{Data: []byte("x")}); err != nil || !p.merged {
		t.Errorf("after the record of an older node: got %v, merged = %t; want it noted", err, p.merged)
	}
}
