//go:build integration

package browser

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/supnode/supnode/test/await"
)

// browser is shared by all tests and exits with the process.
var browser = sync.OnceValues(func() (context.Context, error) {
	path := ""
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if found, err := exec.LookPath(name); err == nil {
			path = found
			break
		}
	}
	if path == "" {
		return nil, nil
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.Flag("disable-quic", true), chromedp.Flag("lang", "en-GB"))
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox) // required to run Chromium as root
	}
	alloc, _ := chromedp.NewExecAllocator(context.Background(), options...)
	ctx, _ := chromedp.NewContext(alloc)
	return ctx, chromedp.Do(ctx)
})

// tab is a browser tab. Uncaught exceptions and CSP violations fail the test.
type tab struct {
	t   *testing.T
	ctx context.Context
}

// needBrowser returns the shared browser, or skips the test.
func needBrowser(t *testing.T) context.Context {
	t.Helper()
	if testing.Short() {
		t.Skip("starts a browser")
	}
	all, err := browser()
	if err != nil {
		t.Fatal(err)
	}
	if all == nil {
		t.Skip("chromium is not installed")
	}
	return all
}

// open shows a page in a new tab.
func open(t *testing.T, url string) *tab {
	t.Helper()
	ctx, cancel := chromedp.NewContext(needBrowser(t))
	working, abort := context.WithCancel(ctx)
	t.Cleanup(abort)
	context.AfterFunc(await.Context(t), abort) // the tab stays open, so that the cleanup can read it
	b := &tab{t, working}
	var said sync.WaitGroup
	messages := chromedp.Console(ctx)
	said.Go(func() {
		for m, err := range messages {
			if err != nil {
				return
			}
			if m.Type == chromedp.ConsoleException || strings.Contains(m.Text, "Content Security Policy") {
				t.Errorf("page error %s: %s (%s:%d)", m.Type, m.Text, m.URL, m.Line+1)
			}
		}
	})
	t.Cleanup(func() {
		if t.Failed() {
			ctx, cancel := context.WithTimeout(ctx, await.Timeout)
			defer cancel()
			text, _ := chromedp.Run(ctx, chromedp.Evaluate[string](`document.body.innerText`))
			t.Logf("the page shows:\n%s", text)
		}
		cancel()
		said.Wait()
	})
	b.size(1280, 900)
	b.do(chromedp.Navigate(url))
	return b
}

func (b *tab) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, await.Timeout)
	defer cancel()
	if err := chromedp.Do(ctx, steps...); err != nil {
		b.t.Fatal(err)
	}
}

// call sends a DevTools command that must succeed.
func call[P, R any](b *tab, command cdp.Command[P, R], params P) R {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, await.Timeout)
	defer cancel()
	result, err := chromedp.Call(ctx, command, params)
	if err != nil {
		b.t.Fatal(err)
	}
	return result
}

func (b *tab) size(width, height int64) {
	b.t.Helper()
	p := emulation.SetDeviceMetricsOverrideParams{Width: width, Height: height, DeviceScaleFactor: 1, Mobile: width < 500}
	call(b, emulation.SetDeviceMetricsOverride, p)
}

// slow throttles the page's CPU by a factor.
func (b *tab) slow(rate float64) {
	b.t.Helper()
	call(b, emulation.SetCPUThrottlingRate, emulation.SetCPUThrottlingRateParams{Rate: rate})
}

// theme sets the preferred color scheme: light or dark.
func (b *tab) theme(name string) {
	b.t.Helper()
	p := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: name}}}
	call(b, emulation.SetEmulatedMedia, p)
}

// until waits until an expression holds. It polls on a timer, because frames can stop; see checkFrameTime.
func (b *tab) until(what, expression string) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, await.Timeout)
	defer cancel()
	poll := chromedp.Poll[chromedp.Void](expression, chromedp.WithPollingInterval(20*time.Millisecond), chromedp.WithPollingTimeout(await.Timeout))
	if _, err := chromedp.Run(ctx, poll); err != nil {
		b.t.Fatalf("timed out waiting for: %s (%v)", what, err)
	}
}

// sees waits until text is visible in an element that matches a selector.
func (b *tab) sees(within, text string) {
	b.t.Helper()
	b.until(fmt.Sprintf("%q in %s", text, within), fmt.Sprintf(`[...document.querySelectorAll(%s)].some(e => e.checkVisibility() && e.innerText.replace(/\s+/g, " ").includes(%s))`, quote(within), quote(text)))
}

// lacks fails the test if an element that matches a selector shows text now.
func (b *tab) lacks(within, text string) {
	b.t.Helper()
	shown := eval[string](b, `[...document.querySelectorAll(`+quote(within)+`)].map((e) => e.innerText).join("\n")`)
	if strings.Contains(shown, text) {
		b.t.Errorf("%s shows %q:\n%s", within, text, shown)
	}
}

// press waits for an enabled button or link with the given text, and clicks it.
func (b *tab) press(text string) {
	b.t.Helper()
	find := fmt.Sprintf(`[...(document.querySelector("dialog[open]") ?? document).querySelectorAll("button, a, label")].find(e => e.checkVisibility() && !e.disabled && (e.innerText.trim() === %[1]s || e.ariaLabel === %[1]s))`, quote(text))
	b.until("to press "+text, `((e) => e !== undefined && (e.click(), true))(`+find+`)`) // click immediately, before it can be re-rendered
}

// fill replaces the value of a field.
func (b *tab) fill(selector, value string) {
	b.t.Helper()
	b.until("to fill "+selector, fmt.Sprintf(`((e) => e && !e.readOnly && (e.value = %s, e.dispatchEvent(new Event("input"))))(document.querySelector(%s))`, quote(value), quote(selector)))
}

// confirm presses an action's button, confirms its dialog and waits for the result.
func (b *tab) confirm(label, result string) {
	b.t.Helper()
	b.press(label)
	b.press(label)
	b.sees("#toast", result)
}

// visit goes to a route.
func (b *tab) visit(route string) {
	b.t.Helper()
	eval[bool](b, `new Promise((done) => { addEventListener("hashchange", () => done(true), { once: true }); location.hash = `+quote("#/"+route)+` })`)
}

// keys sends keystrokes.
func (b *tab) keys(text string) {
	b.t.Helper()
	b.do(chromedp.KeyEvent(text))
}

// eval evaluates an expression, awaiting it if it is a promise.
func eval[T any](b *tab, expression string) T {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, await.Timeout)
	defer cancel()
	v, err := chromedp.Run(ctx, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
	if err != nil {
		b.t.Fatalf("%s: %v", expression, err)
	}
	return v
}

func quote(text string) string {
	q, _ := json.Marshal(text)
	return string(q)
}
