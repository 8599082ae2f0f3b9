package localtext

import (
	"context"
	"log/slog"
	"slices"
	"strings"
)

// ActorLogger returns the basis of Context.Logger, whose result writes to the slog.Default of that time.
// A program may set the default after it has started its node.
func ActorLogger() *slog.Logger { return slog.New(actorHandler{currentDefault}) }

// NodeLogger passes the warnings and errors that concern a local node to the current slog.Default.
func NodeLogger() *slog.Logger {
	return slog.New(warnings{defaultHandler(currentDefault), new(writeQueue)})
}

func currentDefault() slog.Handler { return slog.Default().Handler() }

// defaultHandler returns the current default handler with the attributes and groups of a logger.
type defaultHandler func() slog.Handler

func (defaultHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return currentDefault().Enabled(ctx, level)
}

func (h defaultHandler) Handle(ctx context.Context, r slog.Record) error { return h().Handle(ctx, r) }

func (h defaultHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return defaultHandler(func() slog.Handler { return h().WithAttrs(slices.Clone(attrs)) })
}

func (h defaultHandler) WithGroup(name string) slog.Handler {
	return defaultHandler(func() slog.Handler { return h().WithGroup(name) })
}

// actorHandler binds each result of Context.Logger to the current default. If a program made that result its
// default, it would otherwise call itself forever.
type actorHandler struct{ defaultHandler }

func (actorHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return currentDefault().WithAttrs(attrs)
}

// routine holds the beginnings of the warnings that describe a fault only in a cluster.
var routine = []string{
	"children were stopped in place",
	"configured servers are not up to date",
	"configured settings are ignored",
	"no leader is known",
	"restart this server",
}

func isRoutine(r slog.Record) bool {
	for a := range r.Attrs {
		switch {
		case a.Key == "component" && a.Value.String() == "raft":
			return true // it warns of every election, and the node reports a failed write itself
		case a.Key == "reason" && strings.HasPrefix(a.Value.String(), "killed "):
			return false // a child did not stop in time
		}
	}
	return slices.ContainsFunc(routine, func(prefix string) bool { return strings.HasPrefix(r.Message, prefix) })
}

type warnings struct {
	next  slog.Handler
	queue *writeQueue
}

func (w warnings) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn && w.next.Enabled(ctx, level)
}

func (w warnings) WithAttrs(attrs []slog.Attr) slog.Handler {
	return warnings{w.next.WithAttrs(attrs), w.queue}
}

func (w warnings) WithGroup(name string) slog.Handler {
	return warnings{w.next.WithGroup(name), w.queue}
}

func (w warnings) Handle(ctx context.Context, r slog.Record) error {
	if isRoutine(r) {
		return nil
	}
	adapted := slog.NewRecord(r.Time, r.Level, Rewrite(r.Message), r.PC)
	for a := range r.Attrs {
		if a.Key == "error" || a.Key == "remedy" || a.Key == "warning" {
			a = slog.String(a.Key, Rewrite(a.Value.String()))
		}
		adapted.AddAttrs(a)
	}
	w.queue.write(func() { _ = w.next.Handle(ctx, adapted) }) // slog.Logger ignores the error too
	return nil
}
