package web

import (
	"fmt"
	"html/template"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// words are what the templates call.
func (s *site) words() template.FuncMap {
	return template.FuncMap{
		"age":      func(m times.Millis) string { return text.Span(s.now().Sub(m.Time()).Abs()) },
		"future":   func(m times.Millis) bool { return m.Time().After(s.now()) },
		"dated":    func(f report.Finding) bool { return f.IsDated(s.now()) },
		"code":     commandLine,
		"moment":   moment,
		"iso":      func(m times.Millis) string { return m.Time().UTC().Format(time.RFC3339) },
		"span":     func(d times.Duration) string { return text.Span(time.Duration(d)) },
		"number":   number,
		"bytes":    size,
		"count":    count,
		"wrap":     wrap,
		"lower":    lower,
		"upper":    strings.ToUpper,
		"capital":  safetext.Capital,
		"quoted":   safetext.Quoted,
		"join":     strings.Join,
		"has":      slices.Contains[[]string],
		"link":     link,
		"colorOf":  func(series int) int { return series % 4 },
		"duration": func(d time.Duration) times.Duration { return times.Duration(d) },

		"tableName": text.TableName,
		"tablePath": tablePath,
		"condition": conditionBadge,
		"gains":     text.Totals,
		"rule":      func(r *rule.Rule) string { return text.Rule(*r) },
		"indexText": indexText,
		"choice":    choiceLabel,
		"limits":    limits,
		"memWAL":    text.MemWAL, "held": text.KeptForHandles,
		"firstNames": report.FirstNames, "loss": integrity.Loss.Words, "expiry": text.Expiry, "part": text.Part,

		"selfCleaning": text.SelfCleaning,
		"unprotected":  text.Unprotected, "forbidden": text.Forbidden,
		"protectCommand": text.ProtectCommand,

		"verb":           verb,
		"state":          text.State,
		"badge":          badgeOf,
		"task":           task,
		"change":         text.Change,
		"happened":       text.Happened,
		"why":            text.Why,
		"took":           s.took,
		"brief":          brief,
		"onOwnPage":      onOwnPage,
		"known":          knownActor,
		"learnedColumns": learnedColumns,
		"left":           text.Left,
		"percent":        percent,
		"failed":         func(j api.Job) bool { return j.Failed() },
		"retryable":      api.Job.MayRetry,
		"requestID":      client.NewRequestID, // makes it safe to send a form twice

		"indexTypes":     indextype.All,
		"metrics":        indextype.Metrics,
		"measured":       text.Measured,
		"search":         text.Search,
		"millis":         text.Millis,
		"recall":         job.FormatRecall,
		"lowestRecall":   text.LowestRecall,
		"indexRecall":    text.IndexRecall,
		"lowestFiltered": text.LowestFilteredRecall,
		"bestIndexes":    bestIndexesOf,
		"noGain":         text.NoGain,
	}
}

func moment(m times.Millis) string { return m.Time().UTC().Format("2006-01-02 15:04:05 UTC") }

// number writes an integer of any size with commas between its thousands. -1 is not known.
func number(integer any) string {
	if n := reflect.ValueOf(integer).Int(); n >= 0 {
		return text.Grouped(n)
	}
	return "?"
}

func count(integer any, one string) string {
	if n := number(integer); n != "1" {
		return n + " " + one + "s"
	}
	return "1 " + one
}

func size(n int64) string {
	if n < 0 {
		return "?"
	}
	return text.Bytes(n)
}

func lower(v any) string { return strings.ToLower(strings.ReplaceAll(fmt.Sprint(v), "_", " ")) }

var (
	longWord = regexp.MustCompile(`\S{21,}`)
	joint    = regexp.MustCompile(`[/_-]+|\.\pL`)
)

// wrap lets long names in a text break after / _ and -, and before a dot.
func wrap(s string) template.HTML {
	return template.HTML(longWord.ReplaceAllStringFunc(template.HTMLEscapeString(s), func(word string) string { //nolint:gosec // it is escaped
		return joint.ReplaceAllStringFunc(word, func(at string) string {
			if at[0] == '.' {
				return "<wbr>" + at
			}
			return at + "<wbr>"
		})
	}))
}

var fileName = regexp.MustCompile(`\b([0-9a-f]{8})[0-9a-f]{12,}([0-9a-f]{4})\b`)

// brief shortens a message for a list, which names the table already: its files are named from its folder on, and with
// only the ends of their random names.
func brief(message, locator string) template.HTML {
	message = strings.NewReplacer(locator+"/", "", fmt.Sprintf("dataset %q: ", locator), "", fmt.Sprintf("table %q: ", locator), "").Replace(message)
	return wrap(fileName.ReplaceAllString(message, "$1…$2"))
}

func onOwnPage(f report.Finding) report.Finding {
	f.Reason = report.OnOwnPage(f.Reason)
	return f
}

// knownActor is nothing for the caller of a master that asks for no token.
func knownActor(actor string) string {
	if actor == job.ActorAnonymous {
		return ""
	}
	return actor
}

// learnedColumns are those that a rule indexes without naming them.
func learnedColumns(r rule.Rule) (columns []string) {
	for _, use := range r.Learned {
		if !r.Names(use.Column) {
			columns = append(columns, use.Column)
		}
	}
	return columns
}

// took is nothing for a job that no worker has had.
func (s *site) took(j api.Job) string {
	if !j.Dispatch.Dispatched() && len(j.Attempts) == 0 {
		return ""
	}
	return text.Duration(text.Took(j, s.now()))
}

// tablePath is the path of a table's page.
func tablePath(name string) string {
	if strings.Contains(name, "://") { // slashes that follow each other do not last in a path
		return link("/tables/", "at", name)
	}
	return (&url.URL{Path: "/tables/" + name}).EscapedPath()
}

func conditionBadge(c report.Condition) badge {
	tones := map[report.Condition]string{report.Attention: "bad", report.Late: "warn", report.Degraded: "warn", report.Due: "busy", report.Healthy: "good"}
	return badge{tones[c], c.Words()}
}

// percent is how much of its stage a job has done, or nothing if Lance does not count it.
func percent(j api.Job) string {
	if p, counted := text.Percent(j); counted {
		return fmt.Sprint(int(p))
	}
	return ""
}
