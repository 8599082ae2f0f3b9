package httpclient

import (
	"context"
	"encoding/hex"
	"net"
	"net/http"
	"net/url"
	"strings"
)

// The HTTP transport pools connections by host, so a Unix socket is addressed as a host name made
// of its hex-encoded path and unixHost.
const (
	unixPrefix = "unix:"
	unixHost   = ".unix.invalid"
)

// urlOf returns the base URL of an address.
func urlOf(addr string) string {
	if path, ok := strings.CutPrefix(addr, unixPrefix); ok {
		return "http://" + hex.EncodeToString([]byte(path)) + unixHost
	}
	return addr
}

// socketAt returns the socket path encoded in host, or "" for an ordinary host.
func socketAt(host string) string {
	if digits, ok := strings.CutSuffix(host, unixHost); ok {
		if path, err := hex.DecodeString(digits); err == nil {
			return string(path)
		}
	}
	return ""
}

func dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if connect, ok := inMemory.Load(addr); ok {
		return connect.(dialFunc)(ctx, network, addr)
	}
	d := net.Dialer{Timeout: dialTimeout}
	if host, _, err := net.SplitHostPort(addr); err == nil && socketAt(host) != "" {
		return d.DialContext(ctx, "unix", socketAt(host))
	}
	return d.DialContext(ctx, network, addr)
}

func proxy(r *http.Request) (*url.URL, error) {
	if socketAt(r.URL.Hostname()) != "" {
		return nil, nil
	}
	return http.ProxyFromEnvironment(r)
}
