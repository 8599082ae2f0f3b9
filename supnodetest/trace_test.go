//go:build integration

package supnodetest_test

import (
	"context"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
)

type tracer struct{ trace.Tracer }

func (tracer) Inject(ctx context.Context, carrier map[string]string) {
	propagation.TraceContext{}.Inject(ctx, propagation.MapCarrier(carrier))
}

func (t tracer) Start(c *actor.Context, messageType string, carrier map[string]string) (context.Context, func(error)) {
	ctx := propagation.TraceContext{}.Extract(c, propagation.MapCarrier(carrier))
	ctx, span := t.Tracer.Start(ctx, messageType, trace.WithAttributes(
		attribute.String("supnode.node", c.Node()),
		attribute.String("supnode.child", c.Self().Key().String()),
	))
	return ctx, func(err error) {
		if err != nil {
			span.SetStatus(codes.Error, err.Error())
		}
		span.End()
	}
}

func TestGuideShowsTheTestedTracer(t *testing.T) {
	guide, _ := os.ReadFile("../docs/guides/go-api.md")
	source, _ := os.ReadFile("trace_test.go")
	if block := regexp.MustCompile("type tracer[^`]+").Find(guide); block == nil || !strings.Contains(string(source), string(block)) {
		t.Errorf("the guide shows another tracer:\n%s", block)
	}
}

// The test is not parallel, because the Tracer belongs to the process.
func TestOneTraceCrossesNodes(t *testing.T) {
	supnodetest.VirtualTime(t, func(t *testing.T) {
		spans := tracetest.NewSpanRecorder()
		sdk := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans)).Tracer("shop")
		actor.SetTracer(tracer{sdk})
		defer actor.SetTracer(nil)

		order, pay, paid := actor.DefineCall[int, int]("order"), actor.DefineCall[int, int]("pay"), actor.DefineCast[int]("paid")
		b := actor.New("shop", func(*actor.Context, struct{}) (int, error) { return 0, nil })
		actor.OnCall(b, order, func(c *actor.Context, _, n int) (int, error) {
			ctx, cancel := context.WithTimeout(c, supnodetest.Patience)
			defer cancel()
			return pay.Call(ctx, c.Ref("shop", "bank"), n)
		})
		actor.OnCall(b, pay, func(c *actor.Context, _, n int) (int, error) {
			ctx, cancel := context.WithTimeout(c, supnodetest.Patience)
			defer cancel()
			return n, paid.Cast(ctx, c.Ref("shop", "orders"), n)
		})
		book := actor.DefineCast[int]("book")
		actor.OnCast(b, paid, func(c *actor.Context, _, n int) error {
			return c.CheckpointWith(n, actor.Send(c.Ref("shop", "bank"), book.With(n)))
		})
		actor.OnCast(b, book, func(*actor.Context, int, int) error { return nil })
		c := supnodetest.Start(t, 1, supnodetest.Agents(1), supnodetest.Behaviors(b))
		_, err := supervisor.Start(timeoutContext(t), c.Node("n1"), supervisor.Options{Name: "shop", Children: []supervisor.ChildSpec{
			{ID: "orders", Behavior: "shop", Selector: &supervisor.Selector{Kind: supervisor.SelectNode, Node: "a1"}},
			{ID: "bank", Behavior: "shop", Selector: &supervisor.Selector{Kind: supervisor.SelectNode, Node: "n1"}},
		}})
		if err != nil {
			t.Fatal(err)
		}

		want := []string{"order on a1", "pay on n1", "paid on a1", "book on n1"}
		for name, from := range map[string]supervisor.Cluster{"local": c.Node("a1"), "remote": c.Node("n1"), "client": c.Client("n1")} {
			for _, key := range []string{"", name} {
				spans.Reset()
				ctx, root := sdk.Start(client.WithIdempotencyKey(timeoutContext(t), key), "request")
				if _, err := order.Call(ctx, from.Ref("shop", "orders"), 1); err != nil {
					t.Fatal(err)
				}
				c.Wait("the spans end", func() bool { return len(spans.Ended()) >= len(want) })
				var got []string
				parent := root.SpanContext()
				for _, span := range spans.Started() {
					if span.Parent().SpanID() == parent.SpanID() && span.SpanContext().TraceID() == parent.TraceID() {
						got, parent = append(got, span.Name()+" on "+span.Attributes()[0].Value.AsString()), span.SpanContext()
					}
				}
				if !slices.Equal(got, want) {
					t.Errorf("%s caller with the idempotency key %q: the trace is %q, want %q", name, key, got, want)
				}
			}
		}
	})
}
