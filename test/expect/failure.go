package expect

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
)

// Failure runs a test that must fail, and checks that its messages contain all of words. It is for the tests
// of test helpers. The cleanups of the failing test run with those of t.
func Failure(t *testing.T, test func(testing.TB), words ...string) {
	t.Helper()
	r := &recorder{TB: t}
	var running sync.WaitGroup
	running.Go(func() { test(r) }) // Fatal ends this goroutine
	running.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.messages.Len() == 0 {
		t.Fatalf("the test passed, want a failure with %q", words)
	}
	Error(t, fmt.Errorf("%s", &r.messages), words...)
}

// recorder records failures instead of reporting them.
type recorder struct {
	testing.TB
	mu       sync.Mutex // guards messages
	messages strings.Builder
}

func (r *recorder) Error(args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintln(&r.messages, args...)
}

func (r *recorder) Fatal(args ...any) {
	r.Error(args...)
	runtime.Goexit()
}

func (r *recorder) Errorf(format string, args ...any) { r.Error(fmt.Sprintf(format, args...)) }
func (r *recorder) Fatalf(format string, args ...any) { r.Fatal(fmt.Sprintf(format, args...)) }
