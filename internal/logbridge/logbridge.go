// Package logbridge converts between log/slog, which applications use, and hclog, which Raft
// requires.
package logbridge

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"

	"github.com/hashicorp/go-hclog"
)

// levelStep is the distance between adjacent slog levels.
const levelStep = slog.LevelWarn - slog.LevelInfo

// ToHCLog returns an hclog.Logger that writes to l. Logger names become the attribute "component".
func ToHCLog(l *slog.Logger) hclog.Logger {
	log := hclog.NewInterceptLogger(&hclog.LoggerOptions{Output: io.Discard, Level: hclog.Off})
	log.RegisterSink(sink{l})
	return log
}

type sink struct{ log *slog.Logger }

func (s sink) Accept(name string, level hclog.Level, msg string, args ...any) {
	ctx, at := context.Background(), slog.Level(level-hclog.Info)*levelStep
	if !s.log.Enabled(ctx, at) {
		return
	}
	args = slices.Clone(args)
	for i, arg := range args {
		if f, ok := arg.(hclog.Format); ok && len(f) > 0 {
			args[i] = fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
		}
	}
	if name != "" {
		args = append([]any{"component", name}, args...)
	}
	s.log.Log(ctx, at, msg, args...)
}

// ToSlog returns a slog.Logger that writes to l. Groups become dotted key prefixes.
func ToSlog(l hclog.Logger) *slog.Logger { return slog.New(handler{log: l}) }

type handler struct {
	log    hclog.Logger
	prefix string
}

func levelOf(l slog.Level) hclog.Level {
	const trace = slog.LevelDebug - levelStep
	return hclog.Trace + hclog.Level((min(max(l, trace), slog.LevelError)-trace)/levelStep)
}

func (h handler) Enabled(_ context.Context, l slog.Level) bool { return levelOf(l) >= h.log.GetLevel() }

func (h handler) Handle(_ context.Context, r slog.Record) error {
	h.log.Log(levelOf(r.Level), r.Message, flatten(h.prefix, slices.Collect(r.Attrs))...)
	return nil
}

func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.log.With(flatten(h.prefix, attrs)...), h.prefix}
}

func (h handler) WithGroup(name string) slog.Handler { return handler{h.log, group(h.prefix, name)} }

func group(prefix, name string) string {
	if name == "" {
		return prefix
	}
	return prefix + name + "."
}

func flatten(prefix string, attrs []slog.Attr) (args []any) {
	for _, a := range attrs {
		if v := a.Value.Resolve(); v.Kind() == slog.KindGroup {
			args = append(args, flatten(group(prefix, a.Key), v.Group())...)
		} else if a.Key != "" {
			args = append(args, prefix+a.Key, v.Any())
		}
	}
	return args
}
