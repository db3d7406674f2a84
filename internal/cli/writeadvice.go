package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// Of so many of the largest tables the history is read, within this time. It is only advice, so a failure leaves it out.
const (
	mostHistories = 10
	historiesTime = 10 * time.Second
)

// writeAdvice is what scan and run say of deletes and upserts that would gain from an index.
type writeAdvice struct {
	Tables []report.ScanningWrites `json:"tables"` // the largest first
	Next   string                  `json:"next"`
}

// newWriteAdvice examines n tables, and returns nil if the writes of none scan.
func newWriteAdvice(next string, n int, examine func(i int) (report.ScanningWrites, bool)) *writeAdvice {
	tables := make([]report.ScanningWrites, n)
	inParallel(n, func(i int) {
		if t, found := examine(i); found {
			tables[i] = t
		}
	})
	tables = slices.DeleteFunc(tables, func(t report.ScanningWrites) bool { return t.Table == "" })
	if len(tables) == 0 {
		return nil
	}
	return &writeAdvice{Tables: tables, Next: next}
}

// noteLarge keeps a table if it is among the largest ones so far. s.mu is held.
func (s *scan) noteLarge(found lance.Found, t scannedTable) {
	if t.blocked || !report.WritesMatter(t.Report) {
		return
	}
	s.large = append(s.large, found)
	slices.SortFunc(s.large, func(a, b lance.Found) int {
		return cmp.Or(cmp.Compare(b.Dataset.Rows, a.Dataset.Rows), cmp.Compare(a.Locator, b.Locator))
	})
	s.large = s.large[:min(len(s.large), mostHistories)]
}

func (s *scan) findScanningWrites(ctx context.Context, reader *lance.Reader) *writeAdvice {
	ctx, cancel := context.WithTimeout(ctx, historiesTime)
	defer cancel()
	return newWriteAdvice("lancemaster learn "+safetext.Quoted(s.folder.String()), len(s.large), func(i int) (report.ScanningWrites, bool) {
		t := s.large[i]
		writes, err := reader.Writes(ctx, t.Locator, nil, t.Dataset)
		if err != nil {
			return report.ScanningWrites{}, false
		}
		return report.Scanning(folder(t.Locator).String(), t.Dataset.Rows, writes, nil)
	})
}

// findScanningWrites reads no history for a run that would not show the advice.
func (r *runner) findScanningWrites(ctx context.Context) *writeAdvice {
	shown := r.openNoticeLog()
	silent := r.output != "json" && (r.quiet || r.output != "wide" && shown.has(writeNotice))
	if silent || !r.result.Finished {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, historiesTime)
	defer cancel()
	list, err := r.master.Tables(ctx, report.Query{Search: r.name(), Sort: "rows", Descending: true, Limit: mostHistories})
	if err != nil {
		return nil
	}
	return newWriteAdvice(r.learnCommand(), len(list.Tables), func(i int) (report.ScanningWrites, bool) {
		return r.scanningWrites(ctx, list.Tables[i])
	})
}

func (r *runner) scanningWrites(ctx context.Context, t report.TableHealth) (report.ScanningWrites, bool) {
	its := slices.IndexFunc(r.result.Rules, func(one rule.Rule) bool { return one.Tables == t.Rule })
	if its < 0 || t.Blocked != "" || !r.folder.has(folder(t.Locator)) || !report.WritesMatter(t.Health) {
		return report.ScanningWrites{}, false
	}
	inspected, err := r.master.Inspect(ctx, api.Inspect{Table: t.Name, Writes: true})
	if err != nil || inspected.Writes == nil { // an older master ignores the parameter
		return report.ScanningWrites{}, false
	}
	return report.Scanning(t.Name, t.Health.Rows, *inspected.Writes, &r.result.Rules[its])
}

// writeNotice has the same key for all tables, so that a run knows beforehand whether it was shown.
var writeNotice = notice{kind: noticeAdvice, topic: "scanning writes"}

func (r *runner) writeAdvice(wide bool) []notice {
	advice := r.result.Writes
	if advice == nil {
		if !wide && r.shown.has(writeNotice) { // the log must not forget it
			return []notice{writeNotice}
		}
		return nil
	}
	lines := advice.lines(wide)
	n := writeNotice
	n.message = lines[0]
	n.details = lines[1:]
	n.next = advice.Next
	return []notice{n}
}

// lines names the largest table, or with wide all.
func (a *writeAdvice) lines(wide bool) (lines []string) {
	for i, t := range a.Tables {
		if i > 0 && !wide {
			return append(lines, "and those of "+text.Counted(len(a.Tables)-1, "other table"))
		}
		var calls []string
		if len(t.DeleteBy) > 0 {
			calls = append(calls, "deletes by "+strings.Join(t.DeleteBy, ", "))
		}
		if t.Upserts {
			calls = append(calls, "upserts")
		}
		lines = append(lines, fmt.Sprintf("%s: %s scan %s rows", t.Table, strings.Join(calls, " and "), text.Grouped(t.Rows)))
	}
	return lines
}

func (a *writeAdvice) text(out *page) {
	if a == nil {
		return
	}
	fmt.Fprintln(out, "\nWrites without an index")
	for _, line := range a.lines(out.wide) {
		out.item("%s", line)
	}
	out.item("next: %s", a.Next)
}
