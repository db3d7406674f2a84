package rule

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/value"
)

// fields has a row for each field of Rule, in the order in which they are shown. Flags, form inputs, printing, equality,
// validation and merging all follow from it.
var fields = []Field{
	{
		Name:      "indexes",
		Kind:      Nested,
		OwnColumn: true,
		stored:    list(func(r *Rule) *[]Index { return &r.Indexes }, sameIndex),
		check:     func(r *Rule, of string) *refuse.Refusal { return checkIndexes(r.Indexes, of) },
	},
	{
		Name:   "learned",
		Kind:   Nested,
		stored: list(func(r *Rule) *[]Use { return &r.Learned }, sameUse),
		check:  (*Rule).checkLearned,
	},
	{
		Name:      "lag",
		Label:     "Lag",
		Help:      "how long new rows may stay unindexed",
		Default:   "1h",
		Example:   "30m",
		OwnColumn: true,
		stored:    single(func(r *Rule) *times.Duration { return &r.Lag }),
		parse:     func(r *Rule, text string) error { return parseDuration(&r.Lag, text) },
		format:    func(r *Rule) string { return r.Lag.InDays() },
		check: func(r *Rule, of string) *refuse.Refusal {
			if r.Lag < minLag {
				return refuse.Invalid("%s has a lag of %s; the least is %s", of, r.Lag, minLag)
			}
			return checkFinite(r.Lag, "lag", of)
		},
	},
	{
		Name:      "rows",
		otherKey:  "rows_share",
		Label:     "Unindexed rows",
		Help:      "how many unindexed rows an index may have, as 100k, or their share of the table",
		Default:   "5%",
		Example:   "100k",
		OwnColumn: true,
		stored:    both(single(func(r *Rule) *int64 { return &r.Rows }), single(func(r *Rule) *float64 { return &r.RowsShare })),
		parse:     (*Rule).SetRows,
		format:    (*Rule).RowsText,
		describe:  func(r *Rule) []string { return []string{"at most " + r.RowsText() + " unindexed rows"} },
		check:     (*Rule).checkRows,
	},
	{
		Name:      "keep_versions",
		Label:     "Keep versions",
		Help:      "compact the tables, and permanently delete versions older than this; forever only compacts",
		Default:   "neither",
		Example:   "14d",
		OwnColumn: true,
		stored:    single(func(r *Rule) *times.Duration { return &r.KeepVersions }),
		parse:     func(r *Rule, text string) error { return parseDuration(&r.KeepVersions, text) },
		format:    func(r *Rule) string { return r.KeepVersions.InDays() },
		check: func(r *Rule, of string) *refuse.Refusal {
			if r.KeepVersions < 0 {
				return refuse.Invalid("%s has a negative number", of)
			}
			return nil
		},
		lacks:       (*Rule).lacksRetention,
		inherit:     (*Rule).inheritRetention,
		isNotPassed: true,
	},
	{
		Name:     "hours",
		Label:    "Hours",
		Help:     "when work may begin, as 22:00-06:00 in UTC, or '22:00-06:00 Europe/Berlin'",
		Default:  "always",
		Example:  "22:00-06:00 Europe/Berlin",
		stored:   single(func(r *Rule) *string { return &r.Hours }),
		parse:    (*Rule).setHours,
		format:   func(r *Rule) string { return r.Hours },
		describe: func(r *Rule) []string { return []string{"from " + r.HoursText()} },
		check:    (*Rule).checkHours,
		lacks: func(r, other *Rule) []string {
			if !r.worksWithin(other) {
				return []string{"work only from " + other.HoursText()}
			}
			return nil
		},
		inherit: func(r, other *Rule) { r.Hours = cmp.Or(r.Hours, other.Hours) },
	},
	{
		Name:     "oldest_reader",
		Label:    "Oldest reader",
		Help:     "the oldest library that reads the tables, such as lancedb-0.30.0 or lance-3.0; a writer with an older library counts too",
		Default:  "a current one",
		Example:  "lancedb-0.30.0",
		stored:   single(func(r *Rule) *readers.LanceVersion { return &r.OldestReader }),
		parse:    func(r *Rule, text string) error { return r.OldestReader.UnmarshalText([]byte(text)) },
		format:   func(r *Rule) string { return "lance-" + r.OldestReader.Number() },
		describe: func(r *Rule) []string { return []string{"readable by " + r.OldestReader.String()} },
		lacks: func(r, other *Rule) []string {
			if readers.Older(r.OldestReader, other.OldestReader) != r.OldestReader {
				return []string{"readable by " + other.OldestReader.String()}
			}
			return nil
		},
		inherit: func(r, other *Rule) { r.OldestReader = readers.Older(r.OldestReader, other.OldestReader) },
	},
	{
		Name:      "accept_client_bugs",
		Kind:      Switch,
		Label:     "Bugs of older clients",
		Help:      "index even if that exposes an older application to bugs that lose rows or return wrong rows",
		Default:   "are avoided",
		Choices:   []string{"are accepted"},
		Otherwise: "no rows are indexed where that would expose an older application to a bug of its Lance",
		Example:   "true",
		stored:    single(func(r *Rule) *bool { return &r.AcceptClientBugs }),
		parse:     func(r *Rule, text string) error { return parseBool(&r.AcceptClientBugs, text) },
		format:    func(*Rule) string { return "true" },
		describe:  func(*Rule) []string { return []string{"accepts the bugs of older clients"} },
	},
	{
		Name:      "fresh_handles",
		Kind:      Switch,
		Label:     "Open handles",
		Help:      "applications refresh their open handles, so cleanup need not keep the last version that they wrote",
		Default:   "may be old",
		Choices:   []string{"are refreshed"},
		Otherwise: "cleanup keeps the last version that an application wrote, since a handle may still have it open",
		Example:   "true",
		stored:    single(func(r *Rule) *bool { return &r.FreshHandles }),
		parse:     func(r *Rule, text string) error { return parseBool(&r.FreshHandles, text) },
		format:    func(*Rule) string { return "true" },
		describe:  func(*Rule) []string { return []string{"fresh handles"} },
		// The default is the protection, so there is nothing to inherit.
		lacks: func(r, other *Rule) []string {
			if r.FreshHandles && !other.FreshHandles && r.Allows(mutation.Cleanup) {
				return []string{"versions kept for open handles, which fail unless they refresh"}
			}
			return nil
		},
	},
	{
		Name:      "unfiltered",
		Kind:      Switch,
		Label:     "Vector searches",
		Help:      "no vector search has a prefilter, so an index may use small partitions, which read far less but lose recall under a prefilter",
		Default:   "may have filters",
		Choices:   []string{"never have filters"},
		Otherwise: "a vector index holds its recall under any prefilter",
		Example:   "true",
		stored:    single(func(r *Rule) *bool { return &r.Unfiltered }),
		parse:     func(r *Rule, text string) error { return parseBool(&r.Unfiltered, text) },
		format:    func(*Rule) string { return "true" },
		describe:  func(*Rule) []string { return []string{"assumes that searches have no filter"} },
	},
	{
		Name:     "erase_within",
		Label:    "Erase within",
		Help:     "erase deleted and overwritten values from all files within this time; also turns on compaction and cleanup",
		Default:  "no deadline",
		Example:  "30d",
		stored:   single(func(r *Rule) *times.Duration { return &r.EraseWithin }),
		parse:    func(r *Rule, text string) error { return parseDuration(&r.EraseWithin, text) },
		format:   func(r *Rule) string { return r.EraseWithin.InDays() },
		describe: func(r *Rule) []string { return []string{"erasure within " + r.EraseWithin.InDays()} },
		check:    func(r *Rule, of string) *refuse.Refusal { return checkFinite(r.EraseWithin, "erase_within", of) },
		lacks: func(r, other *Rule) []string {
			if r.erasesLaterThan(other) {
				return []string{"erasure within " + other.EraseWithin.InDays()}
			}
			return nil
		},
		inherit: func(r, other *Rule) {
			if r.HasRetention() && r.erasesLaterThan(other) { // else it would begin to delete
				r.EraseWithin = other.EraseWithin
			}
		},
		ownValueStays: true,
	},
	{
		Name:     "verify",
		Label:    "Verify every",
		Help:     "how often each table is checked for damaged files",
		Default:  "7d",
		Example:  "1d",
		stored:   single(func(r *Rule) *times.Duration { return &r.Verify }),
		parse:    func(r *Rule, text string) error { return parseDuration(&r.Verify, text) },
		format:   func(r *Rule) string { return r.Verify.InDays() },
		describe: func(r *Rule) []string { return []string{"verified every " + r.Verify.InDays()} },
		check: func(r *Rule, of string) *refuse.Refusal {
			if r.Verify < minVerify {
				return refuse.Invalid("%s verifies every %s; the least is %s", of, r.Verify, minVerify)
			}
			return checkFinite(r.Verify, "verify", of)
		},
	},
	{
		Name:     "verify_bytes",
		Label:    "Bytes to verify",
		Help:     "how much of a table each verification decodes; the next verification continues from there",
		Default:  "1GB",
		Example:  "10GB",
		stored:   single(func(r *Rule) *int64 { return &r.VerifyBytes }),
		parse:    func(r *Rule, text string) error { return parseSize(&r.VerifyBytes, text) },
		format:   func(r *Rule) string { return value.FormatSize(r.VerifyBytes) },
		describe: func(r *Rule) []string { return []string{value.FormatSize(r.VerifyBytes) + " decoded per verification"} },
		check: func(r *Rule, of string) *refuse.Refusal {
			if r.VerifyBytes < 0 {
				return refuse.Invalid("%s has a negative number", of)
			}
			return nil
		},
	},
	{
		Name:      "repair",
		Kind:      Switch,
		Label:     "Repair",
		Help:      "repair damage without asking, if that loses only what a crash has destroyed",
		Default:   "only when asked",
		Choices:   []string{"automatically"},
		Otherwise: "damage is reported, and waits for a person to repair it",
		Example:   "true",
		stored:    single(func(r *Rule) *bool { return &r.Repair }),
		parse:     func(r *Rule, text string) error { return parseBool(&r.Repair, text) },
		format:    func(*Rule) string { return "true" },
		describe:  func(*Rule) []string { return []string{"automatic repair"} },
	},
	{
		Name:    "never",
		Kind:    List,
		Label:   "Never do automatically",
		Help:    "the kinds of maintenance that must not run",
		Choices: forbiddable,
		Example: "[check]",
		stored:  list(func(r *Rule) *[]string { return &r.Never }, func(a, b string) bool { return a == b }),
		parse: func(r *Rule, text string) error {
			r.Never = value.List(text)
			return nil
		},
		format:   func(r *Rule) string { return safetext.Lower(strings.Join(r.Never, ",")) },
		describe: func(r *Rule) []string { return neverPhrases(r.Never) },
		check:    (*Rule).checkNever,
		lacks:    func(r, other *Rule) []string { return neverPhrases(r.stillAllows(other)) },
		inherit:  func(r, other *Rule) { r.Never = append(slices.Clip(r.Never), r.stillAllows(other)...) },
	},
}

func parseDuration(to *times.Duration, text string) error {
	if err := to.UnmarshalText([]byte(text)); err != nil {
		return err
	}
	if *to == 0 {
		return errors.New("it cannot be 0; leave it empty for the default")
	}
	return nil
}

func parseBool(to *bool, text string) (err error) {
	*to, err = value.Bool(text)
	return err
}

func parseSize(to *int64, text string) (err error) {
	*to, err = value.Size(text)
	return err
}

func neverPhrases(kinds []string) (phrases []string) {
	for _, kind := range kinds {
		phrases = append(phrases, "never "+safetext.Lower(kind))
	}
	return phrases
}

// stillAllows returns the kinds of jobs that another rule forbids and this one does not.
func (r *Rule) stillAllows(other *Rule) (kinds []string) {
	for _, kind := range other.Never {
		if !slices.Contains(r.Never, kind) && !slices.Contains(kinds, kind) {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}
