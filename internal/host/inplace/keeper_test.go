package inplace

import (
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestKeeperContinuesOnlyFromCompleteRecords(t *testing.T) {
	a, b, commit, begin := frame{Put: "a"}, frame{Put: "b"}, frame{Commit: true}, frame{Begin: true}
	const final = "final"
	for name, c := range map[string]struct {
		frames []frame
		want   string
	}{
		"uncommitted":         {[]frame{a}, final},
		"committed":           {[]frame{a, commit, b}, "a b"},
		"dropped":             {[]frame{a, b, commit, {Drop: "a"}, commit}, "b"},
		"dismissed":           {[]frame{a, commit, {Dismiss: true}, b, commit}, final},
		"descriptors lost":    {[]frame{a, commit, {Put: "b", truncated: true}, commit}, final},
		"new binary starts":   {[]frame{a, commit, begin, b}, "a"},
		"new binary runs":     {[]frame{a, commit, begin, b, commit}, "b"},
		"new binary gives up": {[]frame{a, commit, begin, {Dismiss: true}}, final},
		"new binary repairs":  {[]frame{a, commit, {Dismiss: true}, begin, b, commit}, "b"},
	} {
		s := store{current: records{}}
		for _, f := range c.frames {
			s.apply(f)
		}
		got := final
		if s.revert() {
			got = strings.Join(slices.Sorted(maps.Keys(s.current)), " ")
		}
		if got != c.want {
			t.Errorf("%s: a crash leaves %q, want %q", name, got, c.want)
		}
	}
}

// readSent returns the first frame on a socket whose other end has been written to and closed.
func readSent(t *testing.T, write func(socket int) error) (frame, error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(pair[0])
	if err := errors.Join(write(pair[1]), unix.Close(pair[1])); err != nil {
		t.Fatal(err)
	}
	return readFrame(pair[0])
}

func TestFrameCarriesDescriptors(t *testing.T) {
	f, err := readSent(t, frame{Put: "name", Data: []byte("data"), fds: []int{1, 2}}.send)
	defer f.close()
	if err != nil || f.Put != "name" || string(f.Data) != "data" || len(f.fds) != 2 {
		t.Errorf("got %+v, %v", f, err)
	}
}

func TestNothingFollowsAPartOfAFrame(t *testing.T) {
	_, err := readSent(t, func(socket int) error {
		if err := errors.Join(unix.SetNonblock(socket, true), unix.SetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_SNDBUF, 4096)); err != nil {
			return err
		}
		if err := (frame{Put: "large", Data: make([]byte, 1<<17)}).send(socket); !errors.Is(err, unix.EAGAIN) {
			t.Errorf("sending more than the socket holds returned %v, want EAGAIN", err)
		}
		if err := (frame{Dismiss: true}).send(socket); !errors.Is(err, unix.EPIPE) {
			t.Errorf("sending the next frame returned %v, want EPIPE", err)
		}
		return nil
	})
	if !errors.Is(err, io.EOF) {
		t.Errorf("the receiver got %v, want EOF", err)
	}
}

func FuzzReadFrame(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x04\xa1\x01\x61a"))
	f.Add([]byte("\x00\x00\x00\x04\xa1\x01"))
	f.Add([]byte("\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, data []byte) {
		data = data[:min(len(data), 4096)] // it must fit into the socket
		_, err := readSent(t, func(socket int) error { _, err := unix.Write(socket, data); return err })
		isCutOff := len(data) < 4 || string(data[:3]) == "\x00\x00\x00" && len(data)-4 < int(data[3])
		if isCutOff && !errors.Is(err, io.EOF) {
			t.Errorf("readFrame(%q) returned %v, want EOF", data, err)
		}
	})
}
