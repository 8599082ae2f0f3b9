package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"reflect"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
)

// ndjson is the media type of a log as records.
const ndjson = "application/x-ndjson"

type readLogs struct {
	Patience
	OneChild
	Lines  int          `query:"lines" minimum:"0" maximum:"1000000" default:"100" doc:"Number of lines to return from the end of the log."`
	Follow bool         `query:"follow" doc:"Follow the log across restarts and moves until the child is removed."`
	Poll   bool         `query:"poll" doc:"Like follow, but end the response with a heartbeat record once there is no more output. Pass its after cursor to the next poll."`
	Node   sup.NodeName `query:"node" pattern:"^[a-z0-9-]{1,63}$" doc:"Read the log on this node. Defaults to the child's current or last node."`
	Times  bool         `query:"timestamps" doc:"Prefix each line with its time, such as 2026-01-31T12:00:00.000Z, if known."`
	After  string       `query:"after" maxLength:"1024" doc:"Resume from a record's after cursor. Overrides lines."`
	Run    uint64       `query:"run" doc:"Return only the output of this run of a scheduled child, from the nodes of all its attempts. Following ends with the run."`
	All    bool         `query:"all_nodes" doc:"Merge the logs of all nodes by time. Ignored with node, run or after."`
}

// logRecord is one NDJSON record of a log. Exactly one of data, note and alive is set.
type logRecord struct {
	Data        []byte       `json:"data,omitempty" doc:"Base64-encoded output. A chunk may end in the middle of a character."`
	Note        string       `json:"note,omitempty" doc:"A human-readable notice, such as a restart or a gap."`
	Alive       bool         `json:"alive,omitempty" doc:"Marks a heartbeat."`
	Node        sup.NodeName `json:"node,omitempty" doc:"The node that holds the output."`
	Incarnation uint64       `json:"incarnation,omitempty" doc:"The incarnation that ran on that node."`
	After       string       `json:"after,omitempty" doc:"Cursor for resuming after this record."`
}

func (a *api) logRoutes() {
	path := "/v1/supervisors/{sup}/children/{child}/logs"
	register(a, huma.Operation{
		Method: http.MethodGet, Path: path, OperationID: "read-logs", Summary: "Read a command's log", Tags: []string{"children"},
		Description: "Returns stdout and stderr from whichever node holds them. Requires the operator role, because " +
			"logs may contain secrets. With `Accept: application/x-ndjson`, returns records that also report " +
			"restarts, moves and gaps, with a heartbeat at least every 5 seconds while following.",
		Metadata:  map[string]any{needs: Operator},
		Responses: refuses(asking, sup.CodeSupervisorNotFound, sup.CodeChildNotFound, sup.CodeNodeNotFound, sup.CodeNodeUnreachable, sup.CodeConflict),
	}, a.readLogs)
	record := a.huma.OpenAPI().Components.Schemas.Schema(reflect.TypeFor[logRecord](), true, "LogRecord")
	a.huma.OpenAPI().Paths[path].Get.Responses["200"] = &huma.Response{Description: "OK", Content: map[string]*huma.MediaType{
		"text/plain": {Schema: &huma.Schema{Type: huma.TypeString}},
		ndjson:       {Schema: record}, // a line
	}}
}

func (a *api) readLogs(ctx context.Context, in *readLogs) (*huma.StreamResponse, error) {
	ctx, err := in.apply(ctx)
	if err != nil {
		return nil, err
	}
	leave, end := func() {}, context.CancelFunc(func() {})
	if in.Follow || in.Poll {
		if p := a.followers.enter(); p != nil {
			return nil, p
		}
		leave = a.followers.leave
		ctx, end = following(ctx)
	}
	over := func() {
		end()
		leave()
	}
	log, err := a.node.Logs(ctx, node.LogQuery{Supervisor: in.Supervisor, Child: in.Child, Node: in.Node, Lines: in.Lines, After: in.After,
		Follow: in.Follow || in.Poll, NoWait: in.Poll, Times: in.Times, Run: in.Run, AllNodes: in.All})
	var first node.LogPiece
	if err == nil {
		first, err = log.Next(ctx)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		over()
		return nil, err
	}
	return &huma.StreamResponse{Body: func(c huma.Context) {
		defer over()
		r, w := humago.Unwrap(c)
		out := logWriter{w: w, control: http.NewResponseController(w), patience: a.followers.patience, heartbeat: a.followers.heartbeat, records: wantsRecords(r.Header.Get("Accept"))}
		if in.Poll {
			out.heartbeat = 0
		}
		out.begin()
		piece, err := first, err
		for err == nil {
			if err = out.write(piece); err == nil {
				if in.Poll && len(piece.Data) == 0 && piece.Note == "" {
					return
				}
				piece, err = log.Next(ctx)
			}
		}
		if !errors.Is(err, io.EOF) {
			a.log.Debug("log stream closed", "client", r.RemoteAddr, "supervisor", in.Supervisor, "child", in.Child, "error", err)
			panic(http.ErrAbortHandler) // abort, so that the client sees a truncated response
		}
	}}, nil
}

// wantsRecords reports whether a request asks for records.
func wantsRecords(accept string) bool {
	for part := range strings.SplitSeq(accept, ",") {
		if kind, _, err := mime.ParseMediaType(strings.TrimSpace(part)); err == nil && kind == ndjson {
			return true
		}
	}
	return false
}

// logWriter writes a log as text or records, one chunk at a time with a write timeout.
type logWriter struct {
	w         http.ResponseWriter
	control   *http.ResponseController
	patience  time.Duration
	heartbeat time.Duration
	records   bool
	wrote     time.Time
}

func (l *logWriter) begin() {
	h := l.w.Header()
	h.Set("Content-Type", "text/plain; charset=utf-8")
	if l.records {
		h.Set("Content-Type", ndjson)
	}
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Accel-Buffering", "no") // for reverse proxies
	l.w.WriteHeader(http.StatusOK)
}

// write writes a chunk, or a heartbeat when one is due. The text format includes only output.
func (l *logWriter) write(p node.LogPiece) error {
	text := p.Data
	if l.records {
		rec := logRecord{Data: p.Data, Note: p.Note, Node: p.Node, Incarnation: p.Incarnation, After: p.After}
		if rec.Alive = len(p.Data) == 0 && p.Note == ""; rec.Alive && time.Since(l.wrote) < l.heartbeat {
			return nil
		}
		line, err := json.Marshal(rec)
		if err != nil {
			return fmt.Errorf("write a record: %w", err)
		}
		text = append(line, '\n')
	} else if len(text) == 0 && !l.wrote.IsZero() {
		return nil
	}
	l.wrote = time.Now()
	if err := l.control.SetWriteDeadline(l.wrote.Add(l.patience)); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return fmt.Errorf("set write deadline: %w", err)
	}
	if _, err := l.w.Write(text); err != nil {
		return fmt.Errorf("write to client: %w", err)
	}
	if err := l.control.Flush(); err != nil {
		return fmt.Errorf("write to client: %w", err)
	}
	return nil
}
