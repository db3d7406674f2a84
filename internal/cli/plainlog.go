package cli

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
)

// plainLog writes the log of a master in this process like the command's other messages.
type plainLog struct {
	level slog.Leveler
	note  func(format string, args ...any)
	mu    *sync.Mutex
	attrs []slog.Attr
	// reports says that the command reports on its jobs and tables, so that warnings of them would stand twice.
	reports bool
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
		if l.reports && r.Level < slog.LevelError && slices.Contains([]string{"job", "table", "below"}, a.Key) {
			return nil
		}
		if a.Key != "part" && a.Key != "node" {
			details = append(details, a.Key+": "+a.Value.Resolve().String())
		}
	}
	if len(details) > 0 {
		r.Message += " (" + strings.Join(details, ", ") + ")"
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.note("%s: %s", label, r.Message)
	return nil
}
