//go:build integration

package browser

import (
	"slices"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/performance"
)

// scrolls scrolls by one screen in each of 60 frames. It yields false if the page's timers run for 10 s
// without a frame. It counts their ticks, so a script that blocks the page does not cause that result.
const scrolls = `new Promise((done) => {
	let left = 60, ticks = 0;
	const finish = (drawn) => {
		clearInterval(timer);
		done(drawn);
	};
	const timer = setInterval(() => ++ticks >= 20 && finish(false), 500);
	const step = () => {
		ticks = 0;
		scrollBy(0, 900);
		left-- > 0 ? requestAnimationFrame(step) : finish(true);
	};
	requestAnimationFrame(step);
})`

// checkFrameTime checks the page's CPU time per frame while scrolling. It takes the minimum of several
// samples, because other load on the machine inflates them.
//
// On a busy machine, headless Chromium sometimes stops drawing a scrolling tab and never resumes. The
// measurement then continues in a tab from reopen. checkFrameTime returns the tab that it used last.
func checkFrameTime(b *tab, reopen func() *tab) *tab {
	b.t.Helper()
	const maxStalls = 3
	var samples []float64
	for stalls := 0; len(samples) < 3; {
		if ms, drawn := b.frameTime(); drawn {
			samples = append(samples, ms)
			continue
		}
		if stalls++; stalls == maxStalls {
			b.t.Fatalf("the browser stopped drawing the page in %d tabs", stalls)
		}
		b.t.Log("the browser stopped drawing the page; opening it again")
		b.close()
		b = reopen()
	}
	if ms := slices.Min(samples); ms > 50 {
		b.t.Errorf("a frame takes %.0f ms", ms)
	}
	return b
}

// frameTime scrolls and returns the page's CPU time per frame, which is valid if all frames were drawn.
func (b *tab) frameTime() (ms float64, drawn bool) {
	b.t.Helper()
	call(b, performance.Enable, performance.EnableParams{TimeDomain: "threadTicks"})
	before := b.taskTime()
	drawn = eval[bool](b, scrolls)
	return (b.taskTime() - before) / 60, drawn
}

// taskTime returns the CPU time that the page has used so far.
func (b *tab) taskTime() (ms float64) {
	b.t.Helper()
	for _, m := range call(b, performance.GetMetrics, cdp.Empty{}).Metrics {
		if m.Name == "TaskDuration" {
			return 1000 * m.Value
		}
	}
	b.t.Fatal("the browser does not report task durations")
	return 0
}

func TestHelpersSurviveATabWithoutFrames(t *testing.T) {
	t.Parallel()
	show := func() *tab { return open(t, "data:text/html,<p>early</p>") }
	stalled := show()
	eval[int](stalled, `requestAnimationFrame = () => 0; setTimeout(() => document.querySelector("p").innerText = "late", 500)`)
	stalled.sees("p", "late")
	if checkFrameTime(stalled, show) == stalled {
		t.Error("frames were measured in a tab that draws none")
	}
}
