package admin

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/supnode/supnode/admin/internal/param"
	"github.com/supnode/supnode/internal/api/backend"
	framing "github.com/supnode/supnode/internal/stream/tunnel"
	sup "github.com/supnode/supnode/supervisor"
)

// A private container has no address on the host, so Prometheus scrapes it through the API. Only the child's own spec
// chooses the port and the path, because a viewer must not reach its other pages.
const (
	metricsPathLabel, metricsPortLabel = "__metrics_path__", "__metrics_port__"

	maxMetrics    = 16 << 20
	scrapeTimeout = 10 * time.Second
)

type scrapeChild struct {
	param.Patience
	param.OneChild
}

type scraped struct {
	ContentType string `header:"Content-Type"`
	Body        []byte
}

func (a *api) scrapeRoutes() {
	responses := refuses(asking, sup.CodeSupervisorNotFound, sup.CodeChildNotFound, sup.CodeNotRunning, sup.CodeNotListening, sup.CodeConflict)
	responses["200"] = &huma.Response{Description: "OK", Content: map[string]*huma.MediaType{"text/plain": {}}}
	register(a, huma.Operation{
		Method: http.MethodGet, Path: "/v1/supervisors/{sup}/children/{child}/metrics", OperationID: "scrape-child", Tags: []string{"children"},
		Summary: "Scrape a private container", Responses: responses,
		Description: "Returns up to 16 MiB from /metrics at the container's port, or from its labels __metrics_path__ and __metrics_port__.",
	}, a.scrape)
}

// isScrapable reports whether a child is a private container with a known port.
func isScrapable(c *sup.ChildInfo) bool {
	spec := sup.ChildSpec{Behavior: c.Behavior, Args: c.Args}
	return spec.IsPrivate() && (c.HasPort() || c.Labels[metricsPortLabel] != "")
}

func (a *api) scrape(ctx context.Context, in *scrapeChild) (*scraped, error) {
	ans, err := a.node.Read(ctx, backend.Query{Kind: backend.QueryChild, Supervisor: in.Supervisor, Child: in.Child})
	if err != nil {
		return nil, err
	}
	key, labels := in.Key(), ans.Child.Labels
	failed := func(why any) error {
		return &sup.Problem{Code: sup.CodeConflict, Supervisor: key.Supervisor, Child: key.Child, Detail: fmt.Sprintf("cannot scrape %s: %v", key, why)}
	}
	port, err := strconv.ParseUint(cmp.Or(labels[metricsPortLabel], "0"), 10, 16)
	if err != nil || !isScrapable(ans.Child) {
		return nil, failed("it must be a private container with container_port, or with a port in the label " + metricsPortLabel)
	}
	// The node connects on its own authority, because a viewer must not be able to open a tunnel.
	own, cancel := context.WithTimeout(context.Background(), scrapeTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	opened, err := a.node.Connect(own, key, "", int(port))
	if err != nil {
		return nil, err
	}
	body, err := getThrough(own, opened, cmp.Or(labels[metricsPathLabel], "/metrics"))
	if err != nil {
		return nil, failed(err)
	}
	return &scraped{"text/plain; version=0.0.4; charset=utf-8", body}, nil
}

// getThrough returns a page of metrics from the other end of a tunnel, which it closes.
func getThrough(ctx context.Context, opened backend.Tunnel, path string) ([]byte, error) {
	near, far := net.Pipe()
	carrier, served := net.Pipe()
	var serving sync.WaitGroup
	serving.Go(func() { opened.Serve(ctx, served) })
	serving.Go(func() { _ = framing.Carry(endingPipe{far}, carrier) }) // a failure also fails the request
	defer serving.Wait()
	defer carrier.Close()
	defer near.Close()
	transport := &http.Transport{
		DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) { return near, nil },
	}
	request := &http.Request{URL: &url.URL{Scheme: "http", Host: "localhost", Path: path}, Header: http.Header{"Accept": {"text/plain"}}}
	answer, err := transport.RoundTrip(request.WithContext(ctx))
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	// An app without metrics may answer every path with one of its pages.
	if kind := answer.Header.Get("Content-Type"); answer.StatusCode != http.StatusOK || kind != "" && !strings.HasPrefix(kind, "text/plain") {
		return nil, fmt.Errorf("%s has the status %d and the type %.40q, instead of 200 and text/plain", path, answer.StatusCode, kind)
	}
	return io.ReadAll(http.MaxBytesReader(nil, answer.Body, maxMetrics))
}

// endingPipe passes on the end of an answer that has no length.
type endingPipe struct{ net.Conn }

func (p endingPipe) CloseWrite() error { return p.Close() }

// scrapedTarget turns the target of a private container into its path in the API at host.
func scrapedTarget(g *targetGroup, e sup.Endpoint, host string) {
	g.Targets = []string{host}
	g.Labels["instance"] = cmp.Or(g.Labels["instance"], sup.Key{Supervisor: e.Supervisor, Child: e.Child}.String())
	g.Labels[metricsPathLabel] = fmt.Sprintf("/v1/supervisors/%s/children/%s/metrics", e.Supervisor, e.Child)
}
