package proxy

import (
	"bytes"
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/node/internal/platform/httpproxy"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// maxPendingLog bounds the lines of one report, to about 40,000 requests per second.
	maxPendingLog = 8 << 20
	// maxQueuedLogs bounds the reports whose lines wait for the disk.
	maxQueuedLogs = 4
	// maxLogValue is the number of bytes after which a value is truncated.
	maxLogValue = 1024
)

// appendLogLine formats a request as its time, followed by logfmt. Package childlog merges logs by that time.
func appendLogLine(b []byte, now time.Time, node sup.NodeName, o *httpproxy.Outcome, withQuery bool) []byte {
	r, scheme := o.Request, "http"
	if r.TLS != nil {
		scheme = "https"
	}
	b = now.UTC().AppendFormat(b, "2006-01-02T15:04:05.000Z")
	b = strconv.AppendInt(append(b, " status="...), int64(o.Status), 10)
	b = appendField(b, " method=", r.Method)
	b = appendField(b, " scheme=", scheme)
	b = appendField(b, " host=", r.Host)
	b = appendField(b, " path=", r.URL.EscapedPath())
	if withQuery {
		b = appendField(b, " query=", r.URL.RawQuery)
	}
	b = append(strconv.AppendFloat(append(b, " duration="...), float64(o.Duration.Microseconds()/100)/10, 'f', -1, 64), "ms"...)
	b = strconv.AppendInt(append(b, " bytes="...), o.Bytes, 10)
	b = o.Client.AppendTo(append(b, " client="...))
	b = appendField(b, " node=", string(node))
	b = appendField(b, " replica=", o.Replica)
	b = appendField(b, " error=", o.Cause)
	b = appendField(b, " detail=", o.Detail)
	return append(b, '\n')
}

// appendField omits an empty value, and quotes one that could pass for another field or control a terminal.
func appendField(b []byte, key, value string) []byte {
	switch value = value[:min(len(value), maxLogValue)]; {
	case value == "":
		return b
	case strings.ContainsFunc(value, func(c rune) bool { return c <= ' ' || c > '~' || c == '"' || c == '=' || c == '\\' }):
		return strconv.AppendQuoteToASCII(append(b, key...), value)
	}
	return append(append(b, key...), value...)
}

// queueLog drops the lines rather than wait for the disk.
func (m *Manager) queueLog(logs map[sup.Name][]byte) {
	if len(logs) == 0 || m.AppendLog == nil {
		return
	}
	select {
	case m.logs <- logs:
	default:
		for _, lines := range logs {
			m.metrics.countUnlogged(lines)
		}
	}
}

func (m *metrics) countUnlogged(lines []byte) {
	m.unlogged.Add(float64(bytes.Count(lines, []byte("\n"))))
}

// writeLogs runs until the queue is closed.
func (m *Manager) writeLogs(ctx context.Context) {
	var warned time.Time
	for logs := range m.logs {
		var failure error
		for owner, lines := range logs {
			err := m.AppendLog(owner, lines)
			if err == nil {
				continue
			}
			failure = err
			m.metrics.countUnlogged(lines)
			if time.Since(warned) >= warnInterval {
				warned = time.Now()
				m.log.Warn("cannot write the access log", "supervisor", owner, "error", err)
			}
		}
		health.Report(ctx, "write the access log", failure)
	}
}
