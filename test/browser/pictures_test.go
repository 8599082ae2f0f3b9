//go:build integration

package browser

import (
	"bytes"
	"cmp"
	"flag"
	"image"
	"image/color"
	"image/png"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/supnode/supnode/test/machine"
)

var pictures = flag.Bool("pictures", false, "regenerate the screenshots in the documentation")

const (
	pictureWidth, pictureHeight = 1100, 960
	mostBytes                   = 100 << 10
)

// TestScreenshots checks the documentation's screenshots, or regenerates them with -pictures.
func TestScreenshots(t *testing.T) {
	c := start(t)
	const serves = `for i in $(seq 999); do echo "GET /items/$i 200"; seq $((i % 7 * 90000)) | cksum >/dev/null; sleep 2; done`
	published := machine.Addr()
	if *pictures {
		published = "8080"
	}
	v1, v2 := c.upload(works), c.upload("echo v2; "+works)
	c.ask("PUT", "/v1/secrets/shop-db", `"example"`)
	c.ask("POST", "/v1/supervisors", `{"name": "shop", "selector": "round_robin", "restart_intensity": {"max_restarts": 5, "within": "10m", "exceeded": "wait"}, "children": [
		{"id": "web", "count": 3, "bundle": "`+v1+`", "command": "./run", "env": {"RELEASE": "v1"}, "secrets": {"DB_PASSWORD": "shop-db"},
			"port": 8000, "publish": "`+published+`", "reserve": {"memory": "512MiB"}},
		{"id": "search", "bundle": "`+c.upload(serves)+`", "command": "./run", "secrets": {"DB_PASSWORD": "shop-db"}, "reserve": {"memory": "1GiB"}},
		{"id": "jobs", "supervisor": {"strategy": "rest_for_one", "restart_intensity": {"exceeded": "wait"}, "children": [`+command("queue", works)+`, `+command("worker", works)+`]}}]}`)
	c.ask("POST", "/v1/supervisors", `{"name": "host", "children": [{"id": "exporter", "per_node": true, "command": "/bin/sleep", "args": ["1000"]},
		{"id": "trim", "per_node": true, "command": "/bin/true", "schedule": {"cron": "@weekly"}}]}`)
	b := open(t, c.page("n1"))
	b.size(pictureWidth, pictureHeight)
	b.sees("h1", "Cluster is healthy")
	c.ask("POST", "/v1/supervisors/shop/children", command("mail", `sleep 0.3; echo "cannot reach smtp.example.com:25: connection refused" >&2; exit 1`))
	b.sees(".problem .why", "cannot reach smtp.example.com:25")
	b.sees(".intensity.full", "5/5")
	b.awaitIdleNodes()
	b.picture("overview")
	b.press("shop/mail is down")
	b.sees(".log", "cannot reach")
	b.sees(".runs", "crashed: exit status 1")
	if err := c.Node("n3").Kill(); err != nil {
		t.Fatal(err)
	}
	b.press("Overview")
	b.sees("main", "Node n3 is down")
	b.until("its children to run elsewhere", `document.querySelectorAll('.chip.ok').length === 8`)
	b.sees(".lost-nodes", "Slowest recovery")
	b.sees("h1", "shop/mail is down, and 1 more problem") // the exporter of n3 is neither a problem nor expected to move
	b.awaitIdleNodes()
	b.picture("lost")

	b.visit("apply/shop")
	b.fill("#manifest", strings.NewReplacer(v1, v2, "RELEASE: v1", "RELEASE: v2", "count: 3", "count: 3\n    update: {min_healthy_time: 4s}").Replace(b.manifest()))
	b.press("Preview changes")
	b.sees(".changes ins", "v2")
	b.picture("editor")
	b.press("Apply")
	b.visit("supervisor/shop")
	b.sees(".rollout", "of 3 children updated")
	if *pictures {
		b.sees(".rollout", "1 of 3")
	}
	b.picture("rollout")

	b.visit("child/shop/search")
	b.sees(".log", "GET /items/")
	b.sees(".chart", "MiB")
	if *pictures {
		b.press("Dismiss")
		b.until("the charts to fill", `document.querySelector("polyline")?.points.length > 9`)
	}
	b.picture("child")
}

// awaitIdleNodes keeps the load of the test's own start out of a picture that is regenerated.
func (b *tab) awaitIdleNodes() {
	if *pictures {
		b.until("the nodes to be idle", `[...document.body.innerText.matchAll(/(\d+)% of \d+ cores/g)].every((m) => m[1] < 40)`)
	}
}

// picture checks the size of a screenshot in both themes, or regenerates it with -pictures.
func (b *tab) picture(name string) {
	b.t.Helper()
	b.do(chromedp.Evaluate[chromedp.Void](`document.activeElement.blur()`))
	b.until("animations to finish", `document.getAnimations().length === 0`)
	for _, theme := range []string{"light", "dark"} {
		path := filepath.Join("..", "..", "docs", "pictures", name+"-"+theme+".png")
		if *pictures {
			b.theme(theme)
			shot, err := chromedp.Run(b.ctx, chromedp.CaptureScreenshot())
			if err != nil {
				b.t.Fatal(err)
			}
			if err := os.WriteFile(path, quantize(b.t, shot), 0o644); err != nil {
				b.t.Fatal(err)
			}
		}
		file, err := os.ReadFile(path)
		if err != nil {
			b.t.Fatal(err)
		}
		shown, err := png.DecodeConfig(bytes.NewReader(file))
		if err != nil || shown.Width != pictureWidth || shown.Height != pictureHeight || len(file) > mostBytes {
			b.t.Errorf("%s is %d by %d and has %d bytes (%v); regenerate it with -pictures", path, shown.Width, shown.Height, len(file), err)
		}
	}
}

// quantize reduces an image to 256 colors, which takes a third of the space.
func quantize(t *testing.T, shot []byte) []byte {
	t.Helper()
	all, err := png.Decode(bytes.NewReader(shot))
	if err != nil {
		t.Fatal(err)
	}
	often := map[color.RGBA]int{}
	at := func(x, y int) color.RGBA { return color.RGBAModel.Convert(all.At(x, y)).(color.RGBA) }
	box := all.Bounds()
	for y := range box.Dy() {
		for x := range box.Dx() {
			often[at(x, y)]++
		}
	}
	colours := slices.SortedFunc(maps.Keys(often), func(a, b color.RGBA) int {
		return cmp.Or(often[b]-often[a], int(a.R)-int(b.R), int(a.G)-int(b.G), int(a.B)-int(b.B))
	})
	var palette color.Palette
	// After the most frequent colours, take only distinct ones, or small icons would lose theirs.
	taken := map[[3]uint8]bool{}
	for i, c := range colours {
		if bucket := [3]uint8{c.R >> 5, c.G >> 5, c.B >> 5}; len(palette) < 256 && (i < 128 || !taken[bucket]) {
			palette, taken[bucket] = append(palette, c), true
		}
	}
	index := map[color.RGBA]uint8{}
	for _, c := range colours {
		index[c] = uint8(palette.Index(c))
	}
	few := image.NewPaletted(box, palette)
	for y := range box.Dy() {
		for x := range box.Dx() {
			few.SetColorIndex(x, y, index[at(x, y)])
		}
	}
	var b bytes.Buffer
	if err := (&png.Encoder{CompressionLevel: png.BestCompression}).Encode(&b, few); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}
