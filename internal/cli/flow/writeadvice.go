package flow

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// Of so many of the largest tables the history is read, within this time. It is only advice, so a failure leaves it out.
const (
	mostHistories = 10
	historiesTime = 10 * time.Second
)

// WriteAdvice is what scan and run say of deletes and upserts that would gain from an index.
type WriteAdvice struct {
	Tables []report.ScanningWrites `json:"tables"` // the largest first
	remedy.Step
}

// newWriteAdvice examines n tables, and returns nil if the writes of none scan.
func newWriteAdvice(learn remedy.Command, n int, examine func(i int) (report.ScanningWrites, bool)) *WriteAdvice {
	tables := make([]report.ScanningWrites, n)
	inParallel(n, readsAtOnce, func(i int) {
		if t, found := examine(i); found {
			tables[i] = t
		}
	})
	tables = slices.DeleteFunc(tables, func(t report.ScanningWrites) bool { return t.Table == "" })
	if len(tables) == 0 {
		return nil
	}
	return &WriteAdvice{Tables: tables, Step: remedy.Run("", learn)}
}

// noteLarge keeps a table if it is among the largest ones so far. s.mu is held.
func (s *scanner) noteLarge(found discover.Found, t ScannedTable) {
	if t.blocked || !report.WritesMatter(t.Report) {
		return
	}
	s.large = append(s.large, found)
	slices.SortFunc(s.large, func(a, b discover.Found) int {
		return cmp.Or(cmp.Compare(b.Dataset.Rows, a.Dataset.Rows), cmp.Compare(a.Locator, b.Locator))
	})
	s.large = s.large[:min(len(s.large), mostHistories)]
}

func (s *scanner) findScanningWrites(ctx context.Context, reader *inspect.Reader) *WriteAdvice {
	ctx, cancel := context.WithTimeout(ctx, historiesTime)
	defer cancel()
	return newWriteAdvice(s.Command("learn"), len(s.large), func(i int) (report.ScanningWrites, bool) {
		t := s.large[i]
		writes, err := reader.Writes(ctx, t.Locator, s.place.options(ctx, t.Locator), t.Dataset)
		if err != nil {
			return report.ScanningWrites{}, false
		}
		return report.Scanning(s.place.address(t.Locator), t.Dataset.Rows, writes, nil)
	})
}

// findScanningWrites reads no history for a run that would not show the advice.
func (r *runner) findScanningWrites(ctx context.Context) *WriteAdvice {
	if !r.observer.Wants(reason.WritesScan) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, historiesTime)
	defer cancel()
	list, err := r.Master.Tables(ctx, report.Query{Search: r.Name(), Sort: "rows", Descending: true, Limit: mostHistories})
	if err != nil {
		return nil
	}
	return newWriteAdvice(r.Command("learn"), len(list.Tables), func(i int) (report.ScanningWrites, bool) {
		return r.scanningWrites(ctx, list.Tables[i])
	})
}

func (r *runner) scanningWrites(ctx context.Context, t report.TableHealth) (report.ScanningWrites, bool) {
	i := slices.IndexFunc(r.result.Rules, func(one rule.Rule) bool { return one.Tables == t.Rule })
	if i < 0 || t.BlockedWhy.Code != "" || !r.Folder.Has(r.PlaceOf(t.Name, t.Locator)) || !report.WritesMatter(t.Health) {
		return report.ScanningWrites{}, false
	}
	inspected, err := r.Master.Inspect(ctx, api.Inspect{Table: t.Name, Writes: true})
	if err != nil || inspected.Writes == nil {
		return report.ScanningWrites{}, false
	}
	if t.Observed.Value().LastSeen(usage.Upsert) != 0 { // another learn would tell no more
		inspected.Writes.Upserts = 0
	}
	return report.Scanning(t.Name, t.Health.Rows, *inspected.Writes, t.Observed.Into(&r.result.Rules[i]))
}

// Notices has one for each table.
func (a *WriteAdvice) Notices() (list reason.Notices) {
	if a == nil {
		return nil
	}
	for _, t := range a.Tables {
		var calls []string
		if len(t.DeleteBy) > 0 {
			calls = append(calls, "deletes by "+strings.Join(t.DeleteBy, ", "))
		}
		if t.Upserts {
			calls = append(calls, "upserts")
		}
		why := reason.WritesScan.With(fmt.Sprintf("%s scan %s rows", strings.Join(calls, " and "), text.Grouped(t.Rows)))
		list = append(list, why.Then(a.Step).As(reason.Note).About(t.Table))
	}
	return list
}
