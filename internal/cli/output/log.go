package output

import (
	"context"
	"log/slog"
	"slices"
	"strings"
)

// Logger returns one that writes warnings and errors like the command's other notes. It drops the warnings that have one of
// the attributes in reported, since the command reports on those things itself.
func (c *Console) Logger(level slog.Leveler, reported ...string) *slog.Logger {
	return slog.New(plainLog{console: c, level: level, reported: reported})
}

type plainLog struct {
	console  *Console
	level    slog.Leveler
	reported []string
	attrs    []slog.Attr
}

// Enabled implements [slog.Handler].
func (l plainLog) Enabled(_ context.Context, level slog.Level) bool { return level >= l.level.Level() }

// WithGroup implements [slog.Handler].
func (l plainLog) WithGroup(string) slog.Handler { return l }

// WithAttrs implements [slog.Handler].
func (l plainLog) WithAttrs(attrs []slog.Attr) slog.Handler {
	l.attrs = slices.Concat(l.attrs, attrs)
	return l
}

// Handle implements [slog.Handler].
func (l plainLog) Handle(_ context.Context, r slog.Record) error {
	label := "error"
	if r.Level < slog.LevelError {
		label = "warning"
	}
	var details []string
	for _, a := range slices.AppendSeq(slices.Clip(l.attrs), r.Attrs) {
		if r.Level < slog.LevelError && slices.Contains(l.reported, a.Key) {
			return nil
		}
		if a.Key != "part" && a.Key != "node" {
			details = append(details, a.Key+": "+a.Value.Resolve().String())
		}
	}
	if len(details) > 0 {
		r.Message += " (" + strings.Join(details, ", ") + ")"
	}
	l.console.Note("%s: %s", label, Unbroken(r.Message))
	return nil
}
