package diskspace

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

func TestUrgentWritesMayTakeHalfOfTheReserve(t *testing.T) {
	dir := filepath.Join(machine.MountTmpfs(t, t.TempDir(), "size=100k"), "not", "created")
	for size, want := range map[int64][2]error{90 << 10: {}, 91 << 10: {ErrNoSpace, nil}, 96 << 10: {ErrNoSpace, ErrNoSpace}} {
		if err, urgent := Check(dir, size), CheckUrgent(dir, size); !errors.Is(err, want[0]) || !errors.Is(urgent, want[1]) {
			t.Errorf("%d bytes: %v; if urgent: %v; want %v", size, err, urgent, want)
		}
	}
}

func TestDiskIsNotFullWithinItsReserve(t *testing.T) {
	const total = 100 << 30
	for _, c := range []struct {
		usage        Usage
		asRoot, want bool
	}{
		{Usage{Total: total, Free: 50 << 20}, false, false},
		{Usage{Total: total, Free: 4 << 10}, false, true},
		{Usage{Total: total, RootFree: 2 << 30}, true, false},
		{Usage{Total: total, RootFree: 2 << 30}, false, true},
		{Usage{Total: total, Free: 50 << 30, Inodes: 1 << 20}, false, true},
		{Usage{}, false, false},
	} {
		if got := c.usage.isFull(c.asRoot); got != c.want {
			t.Errorf("%+v.isFull(%t) = %t, want %t", c.usage, c.asRoot, got, c.want)
		}
	}
}

func TestInodesAreReserved(t *testing.T) {
	dir := machine.MountTmpfs(t, t.TempDir(), "size=1m,nr_inodes=50")
	for i := 0; Check(dir, 0) == nil; i++ {
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if u, err := Measure(dir); err != nil || u.FreeInodes != 4 {
		t.Errorf("refused at %+v, %v", u, err)
	}
}

func TestWatchReportsWorkThatTakesTheReserve(t *testing.T) {
	for name, finish := range map[string]func(context.Context){"ends at once": func(context.Context) {}, "goes on": func(ctx context.Context) { <-ctx.Done() }} {
		dirs := []string{t.TempDir(), machine.MountTmpfs(t, t.TempDir(), "size=100k")}
		ctx, cancel := context.WithTimeout(t.Context(), await.Timeout)
		defer cancel()
		err := Watch(ctx, dirs, func(ctx context.Context) error {
			defer finish(ctx)
			return os.WriteFile(filepath.Join(dirs[1], "layer"), make([]byte, 92<<10), 0o600)
		})
		if !errors.Is(err, ErrNoSpace) || ctx.Err() != nil {
			t.Errorf("work that %s: %v, %v", name, err, ctx.Err())
		}
		if err := Watch(ctx, dirs, func(context.Context) error { panic("started on a full disk") }); !errors.Is(err, ErrNoSpace) {
			t.Error(err)
		}
	}
}
