package web

import (
	"fmt"
	"html/template"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
)

// words are what the templates call.
func (s *site) words() template.FuncMap {
	return template.FuncMap{
		"age":       func(m job.Millis) string { return text.Span(s.now().Sub(m.Time()).Abs()) },
		"future":    func(m job.Millis) bool { return m.Time().After(s.now()) },
		"moment":    func(m job.Millis) string { return m.Time().UTC().Format("2006-01-02 15:04:05 UTC") },
		"span":      func(d job.Duration) string { return text.Span(time.Duration(d)) },
		"between":   func(a, b job.Millis) string { return text.Span(b.Time().Sub(a.Time())) },
		"number":    number,
		"bytes":     size,
		"count":     func(n int, one string) string { return text.Counted(n, one) },
		"tableName": text.TableName,
		"tablePath": tablePath,
		"standing":  text.Standing,
		"state":     text.State,
		"change":    text.Change,
		"rule":      func(r *job.Rule) string { return text.Rule(*r) },
		"quoted":    job.Quoted,
		"tone":      tone,
		"lower":     func(v any) string { return strings.ToLower(strings.ReplaceAll(fmt.Sprint(v), "_", " ")) },
		"join":      strings.Join,
		"has":       slices.Contains[[]string],
		"str":       func(v job.IndexType) string { return string(v) },
		"int":       func(n int32) int { return int(n) },
		"int64":     func(n int) int64 { return int64(n) },
		"terminal":  func(j api.Job) bool { return j.State.Terminal() },
		"requestID": requestID,
		"metrics":   job.Metrics,
		"measured":  text.Measured,
		"options":   text.Options,
		"search":    text.Search,
		"millis":    text.Millis,
		"event":     event,

		"recall":        job.FormatRecall,
		"lowestRecall":  text.LowestRecall,
		"indexRecall":   text.IndexRecall,
		"earlierRecall": text.EarlierRecall,
		"queryTime":     text.QueryTime,
	}
}

// number writes thousands with commas. -1 is not known.
func number(n int64) string {
	if n < 0 {
		return "?"
	}
	digits := strconv.FormatInt(n, 10)
	var b strings.Builder
	for i, d := range digits {
		if i > 0 && (len(digits)-i)%3 == 0 {
			b.WriteByte(',')
		}
		b.WriteRune(d)
	}
	return b.String()
}

func size(n int64) string {
	for _, unit := range []string{"bytes", "kB", "MB", "GB"} {
		if n < 10_000 {
			return number(n) + " " + unit
		}
		n /= 1000
	}
	return number(n) + " TB"
}

// tablePath is the path of a table's page.
func tablePath(name string) string {
	if strings.Contains(name, "://") { // slashes that follow each other do not last in a path
		return "/tables/?" + url.Values{"at": {name}}.Encode()
	}
	return (&url.URL{Path: "/tables/" + name}).EscapedPath()
}

// events are the steps of a job in plain words. Others have a name that says enough.
var events = map[job.EventKind]string{
	job.EventRunning: "a worker has it", job.EventCompleted: "the worker reported", job.EventRefreshRunning: "the catalog is told",
	job.EventRefreshDone: "the index name is free", job.EventRefreshFailed: "the catalog could not be told",
}

func event(e job.Event) string {
	if e.Kind == job.EventAdmitted {
		return "submitted by " + e.Actor
	}
	if words := events[e.Kind]; words != "" {
		return words
	}
	return strings.ToLower(strings.ReplaceAll(string(e.Kind), "_", " ")) + " by " + e.Actor
}

// tone is how the state of a job looks.
func tone(j api.Job) string {
	switch {
	case text.Checked(j) && len(text.WrongIndexes(j)) > 0:
		return "bad"
	case j.State == job.StateCommitted, text.Noop(j):
		return "good"
	case j.State == job.StateUnknown:
		return "bad"
	case j.State == job.StateNotCommitted:
		return "warn"
	}
	return "busy"
}
