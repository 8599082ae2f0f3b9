//go:build integration

package browser

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/supnode/supnode/test/jepsen-lite/check"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/page"
)

// The jepsen-lite report opens from a file, fits any screen, and shows each violation with its time
// and fault.
func TestChaosReportPage(t *testing.T) {
	t.Parallel()
	h, err := history.Load(filepath.Join("..", "jepsen-lite", "page", "testdata", "twice"))
	if err != nil {
		t.Fatal(err)
	}
	run := page.Run{Again: h.Rerun}
	run.Add("Cluster 1", h, check.All(h), nil, "")
	path := filepath.Join(t.TempDir(), "page.html")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := run.Write(f); err != nil {
		t.Fatal(err)
	}
	f.Close()
	b := open(t, "file://"+path)
	for _, width := range []int64{390, 1280} {
		b.size(width, 900)
		b.sees("h1", "Found 6 violations")
		b.sees(".violations", "Two copies of a child ran at the same time")
		b.until("no horizontal overflow", `document.documentElement.scrollWidth <= innerWidth`)
		b.until("the mark within the fault, and the fault within the screen", `(() => {
			const box = s => document.querySelector("section > figure " + s).getBoundingClientRect(), fault = box(".band rect"), mark = box(".mark line");
			return fault.width > 20 && fault.left < mark.left && mark.left < fault.right && fault.right < innerWidth;
		})()`)
	}
}
