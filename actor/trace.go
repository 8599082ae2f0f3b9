package actor

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
)

// A Tracer carries traces from senders to handlers. Its methods are called concurrently. The carrier
// converts to OpenTelemetry's propagation.MapCarrier; see docs/guides/go-api.md.
type Tracer interface {
	// Inject writes the trace context of a sender into carrier.
	Inject(ctx context.Context, carrier map[string]string)
	// Start is called before each handler, with an empty carrier if the message has no trace. The handler's
	// Context has the values of ctx, which must derive from c. end receives the handler's error.
	Start(c *Context, messageType string, carrier map[string]string) (ctx context.Context, end func(error))
}

var tracer atomic.Pointer[Tracer]

// SetTracer sets the Tracer of all nodes and clients in this process; nil removes it. Call it before they
// start, because a running actor keeps the Tracer with which it started.
func SetTracer(t Tracer) {
	if t == nil {
		tracer.Store(nil)
		return
	}
	tracer.Store(&t)
}

// injectTrace returns the encoded trace context of ctx, or "".
func injectTrace(ctx context.Context) string {
	t := tracer.Load()
	if t == nil {
		return ""
	}
	carrier := map[string]string{}
	(*t).Inject(ctx, carrier)
	return encodeTrace(carrier)
}

// maxTrace bounds an encoded trace context, in bytes, because a durable message stores it.
const maxTrace = 1024

// encodeTrace encodes the fields of a trace context as text that is valid in an HTTP header. It omits the
// longest fields if they do not fit, so that large baggage does not break the trace.
func encodeTrace(fields map[string]string) (trace string) {
	shortestFirst := func(a, b string) int { return cmp.Or(len(fields[a])-len(fields[b]), cmp.Compare(a, b)) }
	for _, name := range slices.SortedFunc(maps.Keys(fields), shortestFirst) {
		field := "&" + url.QueryEscape(name) + "=" + url.QueryEscape(fields[name])
		if fields[name] != "" && len(trace)+len(field) <= maxTrace {
			trace += field
		}
	}
	return strings.TrimPrefix(trace, "&")
}

// decodeTrace reverses encodeTrace. It skips malformed fields, which must not fail a message.
func decodeTrace(trace string) map[string]string {
	values, _ := url.ParseQuery(trace)
	fields := make(map[string]string, len(values))
	for name := range values {
		fields[name] = values.Get(name)
	}
	return fields
}

// Trace returns the sender's encoded trace context, which a [Router] passes on as Incoming.Trace.
func (m Message) Trace() string { return m.def.trace }

// withTrace attaches a trace context to a copy of the definition, so that other messages stay small.
func (m Message) withTrace(trace string) Message {
	if trace != "" && len(trace) <= maxTrace && !m.def.internal {
		m.def = new(*m.def)
		m.def.trace = trace
	}
	return m
}

// tracedServer runs each handler of a Server in a span.
type tracedServer struct {
	Server
	tracer Tracer
}

var errHandlerPanicked = errors.New("the handler panicked")

func (s tracedServer) HandleCall(c *Context, m Message) (reply any, err error) {
	err = s.inSpan(c, m, func(c *Context) error {
		reply, err = s.Server.HandleCall(c, m)
		return err
	})
	return reply, err
}

func (s tracedServer) HandleCast(c *Context, m Message) error {
	return s.inSpan(c, m, func(c *Context) error { return s.Server.HandleCast(c, m) })
}

func (s tracedServer) inSpan(c *Context, m Message, handle func(*Context) error) (err error) {
	if m.def.internal { // the whole life of a Func would become one trace
		return handle(c)
	}
	span, end := s.tracer.Start(c, m.Type(), decodeTrace(m.Trace()))
	err = errHandlerPanicked
	defer func() {
		if masked := c.cell.mask(text(err)); masked != text(err) {
			end(errors.New(masked)) // spans leave the cluster, so they must not quote secrets
		} else {
			end(err)
		}
	}()
	return handle(&Context{cell: c.cell, span: &span})
}

// tracedBackground is the context of a goroutine that a traced handler has started.
type tracedBackground struct {
	context.Context
	span context.Context
}

func (b tracedBackground) Value(key any) any {
	if _, ok := key.(contextKey); ok {
		return b.Context.Value(key)
	}
	return b.span.Value(key)
}
