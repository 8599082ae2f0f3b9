package lifetime

import (
	"io"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
)

func TestFatalKeepsFirstErrorAndInterruptsSleep(t *testing.T) {
	l := New("n1", hclog.NewNullLogger())
	var g Group
	var slept error
	cleanups := 0
	g.Go(func() { slept = l.Sleep(t.Context(), time.Hour) }, func() { cleanups++ })
	l.Fatal(io.ErrShortWrite)
	l.Fatal(io.EOF)
	g.Close()
	g.Go(func() { t.Error("ran after Close") }, func() { cleanups++ })
	if l.Failure() != io.ErrShortWrite || slept == nil || cleanups != 2 {
		t.Errorf("Failure = %v, Sleep = %v, %d cleanups", l.Failure(), slept, cleanups)
	}
}
