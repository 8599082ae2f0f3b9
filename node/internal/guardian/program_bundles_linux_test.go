package guardian

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/supnode/supnode/node/internal/guardian/internal/account"
	sup "github.com/supnode/supnode/supervisor"
)

// unpackedTree has the same directory for every bundle.
type unpackedTree struct {
	Bundles
	dir string
}

func (unpackedTree) Acquire(context.Context, sup.Digest) (func(), error) { return func() {}, nil }

func (u unpackedTree) Dir(sup.Digest) (string, bool) { return u.dir, true }

func TestStartOfAContainerClosesTheDirectoryOfBundles(t *testing.T) {
	trees := t.TempDir()
	tree := unpackedTree{dir: filepath.Join(trees, "0123abcd")}
	if err := errors.Join(os.Chmod(trees, 0o755), os.Mkdir(tree.dir, 0o700)); err != nil {
		t.Fatal(err)
	}
	c := Config{Bundles: tree, pool: new(account.Pool)}
	_, release, err := Program{Image: "nginx", Bundle: "0123abcd"}.acquire(t.Context(), c, sup.Key{})
	defer release()
	if errors.Is(err, errors.ErrUnsupported) {
		t.Skipf("needs access control lists: %v", err)
	}
	if mode := must(os.Stat(trees)).Mode(); err != nil || mode&0o007 != 0 {
		t.Errorf("acquire() = %v and leaves the mode %v, want no access for the host's users", err, mode)
	}
}
