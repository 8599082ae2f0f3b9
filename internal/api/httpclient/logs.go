package httpclient

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// LogQuery selects a child's log and the starting position.
type LogQuery struct {
	Supervisor, Child string
	Node              string // default: the child's current or last node
	Lines             int
	Since             time.Time // lets the nodes skip earlier lines
	After             string    // resume after the record with this cursor; overrides Lines
	Follow            bool
	Timestamps        bool   // prefix each line with its time
	Run               uint64 // only this run of a scheduled child
	AllNodes          bool   // merge the logs of all nodes
	Whole             bool   // like AllNodes, and Lines does not limit the log of a command
	Access            bool   // the access log of Supervisor, or of all routes
}

// LogRecord is a chunk of output, a note for the reader or a keepalive.
type LogRecord struct {
	Data        []byte   `json:"data,omitempty"`
	Split       bool     `json:"split,omitempty"`  // the stream of every byte of Data is known
	Stderr      [][2]int `json:"stderr,omitempty"` // with Split, the start and end of each part of Data from stderr
	Note        string   `json:"note,omitempty"`
	Alive       bool     `json:"alive,omitempty"`
	Node        string   `json:"node,omitempty"`
	Incarnation uint64   `json:"incarnation,omitempty"`
	After       string   `json:"after,omitempty"`
}

// Logs calls take for each log record, failing over between addresses. It returns nil at the end of
// the log, and an error when all addresses have failed, take fails or ctx is done. It advances
// q.After so that the caller can resume.
func (c *Client) Logs(ctx context.Context, q *LogQuery, take func(LogRecord) error) error {
	return c.failover(ctx, retryStream, func(addr string) error {
		return c.listen(ctx, addr, "application/x-ndjson", q.request(), func(in io.Reader) error { return q.read(in, take) })
	})
}

func (q *LogQuery) request() Request {
	query := url.Values{"lines": {strconv.Itoa(q.Lines)}, "follow": {strconv.FormatBool(q.Follow)}}
	path := []string{"v1", "supervisors", q.Supervisor, "children", q.Child, "logs"}
	if q.Access {
		path = []string{"v1", "access-log"}
		query.Set("supervisor", q.Supervisor)
	}
	if q.Timestamps && !q.Access {
		query.Set("timestamps", "true")
	}
	if q.Since.Unix() > 0 {
		query.Set("since", q.Since.UTC().Format(time.RFC3339Nano))
	}
	if q.Run != 0 {
		query.Set("run", strconv.FormatUint(q.Run, 10))
	}
	if q.AllNodes && !q.Access {
		query.Set("all_nodes", "true")
	}
	if q.Whole && !q.Access {
		query.Set("whole", "true")
	}
	for name, value := range map[string]string{"node": q.Node, "after": q.After} {
		if value != "" {
			query.Set(name, value)
		}
	}
	return Request{Method: http.MethodGet, Path: path, Query: query}
}

// read decodes records and advances q.After.
func (q *LogQuery) read(from io.Reader, take func(LogRecord) error) error {
	for in := json.NewDecoder(from); ; {
		var rec LogRecord
		switch err := in.Decode(&rec); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}
		if !rec.Alive {
			if err := take(rec); err != nil {
				return callbackError{err}
			}
		}
		if rec.After != "" {
			q.After = rec.After
		}
	}
}
