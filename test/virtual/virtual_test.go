package virtual

import (
	"errors"
	"io"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestCutLinkHoldsDataAndEndOfStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := NewNetwork()
		a, b := n.Start("a:1"), n.Start("b:1")
		near, err := a.Dial(t.Context(), "", "b:1")
		if err != nil {
			t.Fatal(err)
		}
		far, _ := b.Accept()
		n.Cut("a:1", "b:1")
		near.Write([]byte("hello"))
		a.Kill()
		far.SetDeadline(time.Now().Add(time.Second))
		if got, err := io.ReadAll(far); len(got) > 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("read %q, %v from a cut link", got, err)
		}
		far.SetDeadline(time.Time{})
		time.AfterFunc(time.Second, n.Heal)
		if got, err := io.ReadAll(far); string(got) != "hello" || err != nil {
			t.Errorf("read %q, %v after healing", got, err)
		}
		if _, err := b.Dial(t.Context(), "", "a:1"); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("dialing a killed process returned %v", err)
		}
	})
}

func TestCrashLosesUnsyncedWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for after, want := range map[time.Duration]uint64{time.Second: 0, 3 * time.Second: 7} {
			d := NewDisk(func() time.Duration { return 4 * time.Second })
			go d.SetUint64([]byte("k"), 7)
			time.Sleep(after)
			next := d.Crash()
			synctest.Wait()
			if got, _ := next.GetUint64([]byte("k")); got != want {
				t.Errorf("a crash after %s left %d, want %d", after, got, want)
			}
		}
	})
}
