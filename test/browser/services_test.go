//go:build integration

package browser

import (
	"archive/tar"
	"bytes"
	"context"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// upload stores a bundle with one shell script, ./run, and returns its digest.
func (c *testCluster) upload(script string) string {
	c.Helper()
	script = "#!/bin/sh\n" + script
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	w.WriteHeader(&tar.Header{Name: "run", Mode: 0o755, Size: int64(len(script))})
	w.Write([]byte(script))
	w.Close()
	ctx, cancel := context.WithTimeout(c.Context(), await.Timeout)
	defer cancel()
	var stored struct{ Digest string }
	if _, err := c.API.Do(ctx, "POST", "/v1/bundles", nil, archive.Bytes(), &stored, ""); err != nil {
		c.Fatal(err)
	}
	return stored.Digest
}

func TestBundlesPortsAndReservationsAreShown(t *testing.T) {
	t.Parallel()
	c := start(t)
	digest, addr := c.upload(works), machine.Addr()
	c.ask("POST", "/v1/supervisors", `{"name": "shop", "selector": "spread", "children": [{"id": "web", "count": 3, "bundle": "`+digest+`",
		"command": "./run", "files": {"motd": {"content": "hello"}}, "port": 8000, "publish": "`+addr+`", "reserve": {"memory": "64MiB"}}]}`)
	c.ask("POST", "/v1/supervisors", `{"name": "host", "children": [{"id": "trim", "per_node": true, "command": "/bin/true", "schedule": {"cron": "@yearly"}}]}`)
	b := open(t, c.page("n1"))
	b.sees("h1", "Cluster is healthy")
	b.sees(".node-card .memory", "64.0 MiB of ")
	b.sees("[aria-label=Apps] tr", "host 3 scheduled")
	b.sees("[aria-label='Published ports'] tr", addr+" shop/web")
	b.sees("[aria-label='Published ports'] .state.ok", "3")
	for _, width := range []int64{390, 1280} {
		b.size(width, 900)
		b.check("the overview", false)
	}

	b.visit("supervisor/host")
	b.sees("[aria-label='Replica sets'] tr", "trim (per node) idle")
	b.visit("child/shop/web.1")
	b.sees(".facts", "Files motd")
	b.press(digest[:19])
	b.sees("[aria-label=Bundles] tr", "shop/web")

	// A port that only one node cannot open needs several hosts, and an image needs Podman. Simulate both, and a route.
	b.do(chromedp.Evaluate[chromedp.Void](`{
		const real = fetch, problems = [{node: "n2", reason: "address already in use"}];
		window.fetch = async (url, options) => {
			const response = await real(url, options);
			if (String(url).includes("v1/children")) return new Response((await response.text()).replaceAll('"bundle":"', '"image":"example.com/web:2@'));
			if (String(url).includes("v1/problems")) return Response.json({problems: [{node: "n2", supervisor: "shop", kind: "port", title: "n2 cannot listen", severity: "critical", detail: "cannot listen: address already in use"}]});
			if (!String(url).includes("v1/ports")) return response;
			const routes = [{url: "https://shop.test", supervisor: "shop", child: "web", problems: ["there is no certificate yet"],
				requests: 20, failed: 12, latency: "12.5ms", failure: "12 of the last 20 requests failed"}];
			return Response.json({routes, ports: (await response.json()).ports.map((p) => ({...p, problems}))});
		};
	} undefined`))
	b.press("Overview")
	b.sees("h1", "n2 cannot listen")
	b.sees(".problem .why", "address already in use")
	b.sees("main section:first-of-type tr", "shop 3/3 ready https://shop.test "+addr+" web:2 web 20 requests, 12 failed")
	b.visit("supervisor/shop")
	for _, text := range []string{"Address https://shop.test", "Version example.com/web:2@" + digest[:19], "ago), revision 1", "20 requests, 12 failed"} {
		b.sees("main > .facts", text)
	}
	b.sees("[aria-label=Routes] tr", "https://shop.test shop/web")
	b.sees("[aria-label=Routes] tr", "20 requests, 12 failed, 13 ms on average")
	b.visit("child/shop/web.1")
	b.sees(".facts", "Image example.com/web:2@"+digest[:19]+" ")
}
