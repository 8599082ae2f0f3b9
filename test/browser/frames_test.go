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
// samples, because the cluster's own work inflates them.
func checkFrameTime(b *tab) {
	b.t.Helper()
	var samples []float64
	for range 3 {
		ms, drawn := b.frameTime()
		if !drawn {
			b.t.Fatal("the browser stopped drawing the page, as headless Chromium sometimes does when the machine is busy")
		}
		samples = append(samples, ms)
	}
	if ms := slices.Min(samples); ms > 50 {
		b.t.Errorf("a frame takes %.0f ms", ms)
	}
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
	stalled := open(t, "data:text/html,<p>early</p>")
	eval[int](stalled, `requestAnimationFrame = () => 0; setTimeout(() => document.querySelector("p").innerText = "late", 500)`)
	stalled.sees("p", "late")
	if _, drawn := stalled.frameTime(); drawn {
		t.Error("frames were measured in a tab that draws none")
	}
}
