package httpproxy

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"
)

const (
	// minCompressed is the length below which a body fits into one packet anyway.
	minCompressed = 1 << 10
	// maxCompressors bounds the responses that are compressed at once, each with about 1 MiB. Further ones are sent as
	// they are.
	maxCompressors = 128
	gzipLevel      = 4
)

var (
	compressors = sync.Pool{New: func() any {
		w, _ := gzip.NewWriterLevel(nil, gzipLevel) // the level is valid
		return w
	}}
	// textualTypes are those that neither begin with text/ nor end with +json or +xml.
	textualTypes = []string{
		"application/json", "application/javascript", "application/x-javascript", "application/ecmascript", "application/xml",
		"application/x-ndjson", "application/jsonl", "application/yaml", "application/wasm",
	}
)

func isTextual(contentType string) bool {
	kind, _, _ := strings.Cut(strings.ToLower(contentType), ";")
	kind = strings.TrimSpace(kind)
	if strings.HasPrefix(kind, "text/") {
		return kind != "text/event-stream" // clients and proxies hold back the events of a compressed one
	}
	return strings.HasSuffix(kind, "+json") || strings.HasSuffix(kind, "+xml") || slices.Contains(textualTypes, kind)
}

// isCompressible reports whether a response with status 200 is compressed for the clients that accept that.
func isCompressible(h http.Header) bool {
	if length, err := strconv.ParseInt(h.Get("Content-Length"), 10, 64); err == nil && length < minCompressed {
		return false
	}
	isEncoded := h["Content-Encoding"] != nil || h["Content-Range"] != nil
	return !isEncoded && isTextual(h.Get("Content-Type")) && !listHas(h["Cache-Control"], "no-transform")
}

func acceptsGzip(r *http.Request) (accepts bool) {
	for item := range listItems(r.Header["Accept-Encoding"]) {
		coding, parameter, _ := strings.Cut(strings.ToLower(item), ";")
		weight, err := strconv.ParseFloat(strings.TrimPrefix(strings.TrimSpace(parameter), "q="), 64)
		switch wanted := parameter == "" || err == nil && weight > 0; strings.TrimSpace(coding) {
		case "gzip":
			return wanted
		case "*":
			accepts = wanted
		}
	}
	return accepts
}

func varyByEncoding(h http.Header) {
	if !listHas(h["Vary"], "Accept-Encoding") && !listHas(h["Vary"], "*") {
		h["Vary"] = append(h["Vary"], "Accept-Encoding")
	}
}

// weakenETag keeps a client from resuming a compressed body with a range of the original.
func weakenETag(h http.Header) {
	if tag := h.Get("Etag"); tag != "" && !strings.HasPrefix(tag, "W/") {
		h.Set("Etag", "W/"+tag)
	}
}

// beginCompression decides whether the response of a replica is compressed, and adapts its headers.
func (x *exchange) beginCompression(status int) {
	h, r := x.Header(), x.Request
	if status == http.StatusNotModified { // its headers replace those of the stored response
		varyByEncoding(h)
		if listHas(r.Header["If-None-Match"], "W/"+h.Get("Etag")) {
			weakenETag(h)
		}
	}
	if status != http.StatusOK || !isCompressible(h) {
		return
	}
	varyByEncoding(h)
	if !acceptsGzip(r) || listHas(r.Header["Cache-Control"], "no-transform") {
		return
	}
	if r.Method != http.MethodHead {
		select {
		case x.proxy.compressing <- struct{}{}:
		default:
			return
		}
		x.gzip = compressors.Get().(*gzip.Writer)
		x.gzip.Reset(wire{x})
	}
	h["Content-Encoding"] = []string{"gzip"}
	delete(h, "Content-Length")
	delete(h, "Accept-Ranges")
	weakenETag(h)
}

// completeCompression writes the end of a compressed body. A body that the replica cut short must lack it, or the client
// would take it for complete.
func (x *exchange) completeCompression() {
	if x.gzip != nil && x.response.err == nil {
		_ = x.gzip.Close() // the exchange records a failed write
	}
}

func (x *exchange) releaseCompressor() {
	if x.gzip != nil {
		compressors.Put(x.gzip)
		x.gzip = nil
		<-x.proxy.compressing
	}
}
