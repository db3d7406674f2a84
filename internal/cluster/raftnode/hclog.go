package raftnode

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// newRaftLogger lets Raft log through slog.
func newRaftLogger(log *slog.Logger) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Output: io.Discard, Level: hclog.Off})
	l.RegisterSink(&raftLines{log})
	return l
}

// raftLines takes Raft's lines.
type raftLines struct{ log *slog.Logger }

// Accept writes one line.
func (l *raftLines) Accept(_ string, of hclog.Level, msg string, args ...any) {
	if to := level(of, msg); l.log.Enabled(context.Background(), to) {
		l.log.Log(context.Background(), to, msg, plain(args)...)
	}
}

// chatter is what Raft repeats several times a second while a member is down. Another line says each of them once.
var chatter = map[string]bool{
	"failed to heartbeat to":                                   true,
	"failed to appendEntries to":                               true,
	"failed to make requestVote RPC":                           true,
	"failed to send snapshot to":                               true,
	"failed to decode incoming command":                        true,
	"failed to flush response":                                 true,
	"appendEntries rejected, sending older logs":               true,
	"failed to get previous log":                               true,
	"pre-vote successful, starting election":                   true,
	"pre-vote campaign failed, waiting for election timeout":   true,
	"Election timeout reached, restarting election":            true,
	"rejecting pre-vote request since we have a leader":        true,
	"rejecting vote request since we have a leader":            true,
	"entering candidate state":                                 true,
	"added peer, starting replication":                         true,
	"unable to get address for server, using fallback address": true,
	"no logs to truncate":                                      true,
}

// level is the slog level of one of Raft's lines.
func level(of hclog.Level, msg string) slog.Level {
	if chatter[msg] {
		return slog.LevelDebug
	}
	if msg == "heartbeat timeout reached, starting election" || msg == "no known peers, aborting election" {
		return slog.LevelInfo // at every start, too; that a leader is missing is said elsewhere
	}
	switch of {
	case hclog.Error:
		return slog.LevelError
	case hclog.Warn:
		return slog.LevelWarn
	case hclog.Info:
		return slog.LevelInfo
	default:
		return slog.LevelDebug
	}
}

// plain replaces the values that hclog formats late.
func plain(args []any) []any {
	out := slices.Clone(args)
	for i, arg := range out {
		switch arg := arg.(type) {
		case hclog.Format:
			if len(arg) == 0 {
				continue
			}
			if text, ok := arg[0].(string); ok {
				out[i] = fmt.Sprintf(text, arg[1:]...)
			}
		case raft.Server:
			out[i] = fmt.Sprintf("%s at %s", arg.ID, arg.Address)
		case error, time.Time, time.Duration:
			// slog has a form of its own for these.
		case fmt.Stringer:
			// Without exported fields, such as Raft itself, it would be {} in a JSON log.
			out[i] = fmt.Sprint(arg) // not String(): fmt survives a nil pointer
		}
	}
	return out
}
