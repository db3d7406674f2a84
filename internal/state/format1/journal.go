package format1

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/state/journal"
)

// Masters stop at different entries and convert alone. So one converts the state that an entry led to, while another
// converts the entry and applies it with today's transitions. Both must reach the same bytes. That is why each
// conversion here depends on nothing but the command or the record, and why they come in pairs.

var commandKinds = []any{
	1: job.Form{}, job.Admit{}, job.MarkRunning{}, job.Complete{}, job.RecordTermination{}, job.RefreshStart{},
	job.RefreshFinish{}, job.Cancel{}, job.RejectBeforeDispatch{}, job.ForceRelease{}, job.ReleaseSlot{},
	job.RecordLateResult{}, job.Quarantine{}, job.TermStart{}, job.RemoveResolved{}, job.PutCatalog{}, job.RemoveCatalog{},
	job.AddBackend{}, job.SetBackendState{}, job.RemoveBackend{}, job.ChangeSettings{}, job.RaiseLevel{}, job.Reopen{},
	job.PutMember{}, job.RemoveMember{}, job.PutToken{}, job.RemoveToken{},
}

var recordKinds = []any{
	1: job.Record{}, job.Event{}, catalog.Catalog{}, job.Backend{}, job.Cluster{}, job.SettingChange{}, job.Member{}, job.Token{},
}

// addedSettings are the settings of feature level 1 that format 1 did not have. A formation without them is refused, and
// with it every later command. The values must never change: masters may convert with different builds.
var addedSettings = []settings.Value{
	{Name: "admission.any_address", Value: "false"},
	{Name: "job.max_attempts", Value: "5"},
	{Name: "upkeep.interval", Value: "10m"},
	{Name: "upkeep.paused", Value: "false"},
	{Name: "upkeep.requests_per_second", Value: "50"},
	{Name: "webhook.events", Value: "job.committed,job.not_committed,job.unknown,tables.behind"},
	{Name: "webhook.secret"},
	{Name: "webhook.url"},
	{Name: "worker.lost_after", Value: "30s"},
}

func isAddedSetting(v settings.Value) bool {
	return slices.ContainsFunc(addedSettings, func(lacked settings.Value) bool { return lacked.Name == v.Name })
}

// convertCommand returns the entry that does today what an entry of format 1 did.
func convertCommand(data []byte) ([]byte, error) {
	decoded, err := decode("a command", data, commandKinds)
	if err != nil {
		return nil, err
	}
	c, _ := decoded.(job.Command)
	if admit, ok := c.(job.Admit); ok && isDots(admit.Spec.Column) {
		return nil, fmt.Errorf("it names the column %q, which this version cannot replay; run the old version with"+
			" raft.snapshot_threshold 1 and raft.trailing_logs 0 until its next snapshot has removed the entry", admit.Spec.Column)
	}
	converted, err := journal.Encode(todaysCommand(c))
	if errors.As(err, new(*journal.InvalidError)) { // out of bounds, which the old transition found
		return journal.Encode(refusedCommand(c))
	}
	return converted, err
}

// refusedCommand stands for a command that was refused, and that today's transitions might accept.
func refusedCommand(c job.Command) job.Command { return job.ChangeSettings{Header: c.Head()} }

func todaysCommand(c job.Command) job.Command {
	switch c := c.(type) {
	case job.Form:
		c.Settings = slices.Concat(c.Settings, addedSettings)
		slices.SortFunc(c.Settings, func(a, b settings.Value) int { return strings.Compare(a.Name, b.Name) })
		return c
	case job.ChangeSettings:
		if slices.ContainsFunc(c.Values, isAddedSetting) {
			return refusedCommand(c)
		}
	case job.Admit:
		t := c.Target
		c.Spec.UUID = jobUUID(c.At, c.Actor, c.RequestID, t.IndexKey)
		c.Checked = isDots(c.Actor, t.Store, t.Database, t.Table, t.IndexName, t.IndexKey)
		return c
	case job.Cancel:
		if utf8.ValidString(c.Note) {
			c.Note = keptNote(cutText(cancelledBecause+c.Note, safetext.MaxMessage), firstLineOf(c.Note))
		}
		c.Checked = isDots(c.Actor)
		return c
	case job.PutCatalog:
		if !acceptedThen(c.Catalog) {
			return refusedCommand(c)
		}
		c.Checked = isDots(c.Actor) || !acceptedToday(c.Catalog)
		return c
	case job.PutToken:
		c.Checked = isDots(c.Actor, c.Token)
		return c
	}
	if isDots(c.Head().Actor) {
		return markChecked(c)
	}
	return c
}

// isDots reports whether there is a name that format 1 allowed and today's transitions refuse.
func isDots(names ...string) bool { return slices.Contains(names, ".") || slices.Contains(names, "..") }

// jobUUID stands for the random id by which workers recognize a job's commit. It also tells converted jobs from others.
func jobUUID(at times.Millis, creator, requestID, indexKey string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %q %q %q", int64(at), creator, requestID, indexKey))
	return job.UUID([16]byte(sum[:16]))
}

// todaysJob is the record that the converted commands lead to. second returns the job's second event.
func todaysJob(r job.Record, second func() (job.Event, error)) (job.Record, error) {
	r.Spec.UUID = jobUUID(r.CreatedAt, r.Creator, r.RequestID, r.Target.IndexKey)
	if r.Result == nil || r.Result.Reason != job.ReasonCancelledBeforeDispatch {
		return r, nil
	}
	e, err := second()
	_, line, _ := strings.Cut(e.Reason, ": ")
	r.Cancelled = &job.Release{Actor: e.Actor, At: e.At, Note: keptNote(r.Result.Message, line)}
	return r, err
}

const cancelledBecause = "cancelled before dispatch; nothing was sent: "

// keptNote is what format 1 kept of a cancellation's note: its start in the result's message, or its first line in the
// event. Either leads to the same message and event again.
func keptNote(message, firstLine string) string {
	if start, ok := strings.CutPrefix(message, cancelledBecause); ok && len(start) > len(firstLine) {
		return start
	}
	return firstLine
}

func firstLineOf(s string) string {
	if i := strings.IndexAny(s, "\r\n"); i >= 0 {
		return s[:i]
	}
	return s
}

func cutText(s string, limit int) string { return strings.ToValidUTF8(s[:min(len(s), limit)], "") }

func acceptedToday(c catalog.Catalog) bool {
	if c.Refresher.Kind == "" {
		c.Refresher.Kind = catalog.RefresherNone
	}
	return catalog.Check(&c) == nil
}

// acceptedThen is the old check of a catalog. The only secret that it saw in a value was a URL's user, so it is today's
// check without the characters by which that finds others.
func acceptedThen(c catalog.Catalog) bool {
	accepted := true
	plain := func(s string) string {
		_, rest, _ := strings.Cut(s, "://")
		if i := strings.IndexAny(rest, "/?#@"); i >= 0 && rest[i] == '@' {
			accepted = false
		}
		return separators.Replace(s)
	}
	c.Store, c.Refresher.User, c.Options = plain(c.Store), separators.Replace(c.Refresher.User), slices.Clone(c.Options)
	for i, o := range c.Options {
		c.Options[i].Value = plain(o.Value)
	}
	return accepted && acceptedToday(c)
}

var separators = strings.NewReplacer(" ", "_", "=", "_", ":", "_", "@", "_", "-", "_", ".", "_")

func markChecked(c job.Command) job.Command {
	v := reflect.New(reflect.TypeOf(c)).Elem()
	v.Set(reflect.ValueOf(c))
	v.FieldByName("Checked").SetBool(true)
	c, _ = reflect.TypeAssert[job.Command](v)
	return c
}
