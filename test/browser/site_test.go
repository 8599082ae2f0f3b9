//go:build integration

package browser

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

// buildSite builds the manual of the repository at root.
func buildSite(t *testing.T, root string) (dir, printed string, err error) {
	machine.NeedPrograms(t, "mdbook")
	dir = t.TempDir()
	cmd := exec.Command("go", "run", "-C", "../../packaging", "./site", "-root", root, "-o", dir)
	cmd.Env = append(os.Environ(), "GOPROXY=off")
	out, err := cmd.CombinedOutput()
	return dir, string(out), err
}

func TestSiteNavigatesAndSearches(t *testing.T) {
	machine.SkipUnlessRelease(t)
	dir, printed, err := buildSite(t, "..")
	if err != nil {
		t.Fatalf("build the site: %v\n%s", err, printed)
	}
	server := httptest.NewServer(http.FileServer(http.Dir(dir)))
	defer server.Close()

	for _, width := range []int64{1280, 390} {
		t.Run(fmt.Sprint(width), func(t *testing.T) {
			b := open(t, "about:blank")
			b.size(width, 800)
			click := func(selector string) { b.do(chromedp.Click(chromedp.CSS(selector))) }
			// A poll would end with the page that it began on, so this waits for an element of the next page.
			arrive := func(heading string) {
				b.do(chromedp.WaitVisible(chromedp.CSS("main #" + heading)))
				b.until("the page is loaded", `document.readyState === "complete"`)
				b.until("no horizontal overflow", fmt.Sprintf(`document.querySelector("#mdbook-content").scrollWidth <= %d`, width))
				b.until("nothing is loaded from other hosts",
					`performance.getEntriesByType("resource").every(r => new URL(r.name).origin === location.origin)`)
			}
			b.do(chromedp.Navigate(server.URL))
			arrive("the-supnode-manual")

			if width < 500 { // a phone hides the menu
				click("#mdbook-sidebar-toggle")
			}
			b.until("the menu is open", `document.querySelector("#mdbook-sidebar").getBoundingClientRect().left === 0`)
			click(`#mdbook-sidebar a[href$="reference/commands.html"]`)
			arrive("commands-and-flags")

			click("#mdbook-search-toggle")
			b.until("the search is ready", `document.activeElement.id === "mdbook-searchbar" && !document.querySelector(".searching")`)
			b.keys("cloudflare")
			b.sees("#mdbook-searchresults", "Run behind Cloudflare")
			click(`#mdbook-searchresults a[href*="guides/https.html"][href*="#run-behind"]`)
			arrive("run-behind-cloudflare-or-another-cdn")
		})
	}
}

func TestSiteBuildRefusesBadLinks(t *testing.T) {
	machine.SkipUnlessRelease(t)
	for _, c := range []struct{ text, want string }{
		{"[a](#page) and [b](README.md#guides) and [c](../main.go)", ""},
		{"[a](./missing.md)", "broken link to ./missing.md"},
		{"[a](../missing.go)", "broken link to ../missing.go"},
		{"[a](./unlisted.md)", "the site has no such file"},
		{"[a](README.md#missing)", "the page has no such heading"},
		{"![a](https://example.com/a.png)", "from another host"},
	} {
		root := t.TempDir()
		write := func(name, text string) error {
			return os.WriteFile(filepath.Join(root, "docs", name), []byte(text), 0o644)
		}
		expect.NoError(t, errors.Join(
			os.MkdirAll(filepath.Join(root, "docs", "internals"), 0o755),
			write("../main.go", "package main"),
			write("README.md", "# Manual\n\n## Guides\n\n[Page](./page.md)\n\n[Protocol](./internals/protocol.md)\n"),
			write("internals/protocol.md", "# Protocol\n"), // book.toml excludes it from the search
			write("unlisted.md", "# Unlisted\n"),
			write("page.md", "# Page\n\n"+c.text+"\n"),
		))
		_, printed, err := buildSite(t, root)
		if (err == nil) != (c.want == "") || !strings.Contains(printed, c.want) {
			t.Errorf("building a page with %s: got %v and %q, want the error %q", c.text, err, printed, c.want)
		}
	}
}
