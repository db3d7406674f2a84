package flow

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// ScanResult is what a scan has found.
type ScanResult struct {
	Tables   []ScannedTable   `json:"tables"` // the worst first
	Failures []ScanFailure    `json:"failures"`
	Skipped  []report.Skipped `json:"skipped,omitzero"`
	report.IndexAdvice
	remedy.Step                // the run that does the maintenance, and builds the missing vector indexes
	Space       *DeadSpace     `json:"space,omitzero"`
	Writes      *WriteAdvice   `json:"scanning_writes,omitzero"`
	Notices     reason.Notices `json:"notices,omitzero"`
	Retention   reason.Notices `json:"retention_advice,omitzero"` // what compaction and cleanup would gain, for each rule that does neither

	Ailing int `json:"-"` // tables that need maintenance
}

// Curable reports whether a command helps any table.
func (r *ScanResult) Curable() bool {
	return slices.ContainsFunc(r.Tables, func(t ScannedTable) bool { return t.Ails() && len(t.Cures()) > 0 })
}

// ScanFailure is a table that could not be read.
type ScanFailure struct {
	Table string        `json:"table"`
	Error string        `json:"error"`
	Why   reason.Reason `json:"why"`
}

type scanner struct {
	*Session
	place    scanned
	progress func(*ScanResult)

	mu      sync.Mutex
	bloated []discover.Found // tables that may be mostly dead space
	large   []discover.Found // tables whose history is worth reading
	newer   report.NewerWriters
	result  ScanResult
}

// Scan reads the tables below the session's folder, without a master. With listing it also counts their files.
func Scan(ctx context.Context, s *Session, listing bool, progress func(*ScanResult)) (*ScanResult, error) {
	reader := inspect.Reader{Whole: true}
	place, err := newScanned(s, &reader)
	if err != nil {
		return nil, err
	}
	scan := &scanner{Session: s, place: &searchedOnce{scanned: place}, progress: progress, result: ScanResult{Tables: []ScannedTable{}, Failures: []ScanFailure{}}}
	if err := place.find(ctx, listing, func(found discover.Found) { scan.add(ctx, found) }); err != nil {
		return nil, err
	}
	result := &scan.result
	result.Space = newDeadSpace(readDeadTables(ctx, scan.place, s.Now(), scan.bloated), s.Command("reclaim"))
	if _, maintained, _ := s.NearestJournal(s.Folder); maintained && result.Space != nil && !spaceMatters(result.Space.Dead, s.Folder) {
		result.Space.Step = remedy.Step{} // a retention frees that in time
	}
	result.Notices = scan.newer.Notices()
	result.Writes = scan.findScanningWrites(ctx, &reader)
	slices.SortFunc(result.Tables, func(a, b ScannedTable) int {
		return cmp.Or(cmp.Compare(b.degree, a.degree), cmp.Compare(a.Table, b.Table))
	})
	slices.SortFunc(result.Failures, func(a, b ScanFailure) int { return cmp.Compare(a.Table, b.Table) })
	slices.SortFunc(result.Skipped, func(a, b report.Skipped) int { return cmp.Compare(a.Table, b.Table) })
	if scan.advise(ctx); ctx.Err() != nil {
		return nil, ctx.Err()
	}

	failed := failures{status: exit.NeedsAttention}
	for _, f := range result.Failures {
		if f.Why.Code != reason.LanceTooNew {
			failed.status = exit.Failed
		}
		failed.list = append(failed.list, f.Why)
	}
	switch {
	case len(result.Failures) > 0:
		return result, failed.err()
	case len(result.Tables) == 0:
		return result, s.Folder.NoTables()
	case result.Ailing > 0:
		return result, exit.Silently(exit.NeedsAttention)
	}
	return result, nil
}

// add takes what was found; many call it at once.
func (s *scanner) add(ctx context.Context, found discover.Found) {
	address := s.place.address(found.Locator)
	skipped := found.Aside
	empty := lance.CodeOf(found.Err) == lance.DatasetMissing && discover.IsEmptyFolder(found.Locator)
	if empty && found.EmptyDatabase { // it may be meant so, and fails no scan
		found.Err = nil
		skipped = discover.EmptyFolderAdvice(found.Locator)
	}
	var t ScannedTable
	if found.Dataset != nil {
		kept := s.kept(ctx, found)
		t = s.examine(ctx, address, found, kept)
		for i, p := range t.Problems {
			t.Problems[i].Step = s.withTableFlags(p.Step)
		}
		if found.Stored == 0 && local.Folder(found.Locator).OnDisk() { // where that is cheap; a failure leaves out its dead space
			found.Stored, _ = liveness.Stored(ctx, new(tablefs.FS), found.Locator, nil)
		}
		dead, _ := guessDead(found)
		t.reclaimable = max(dead-kept.Unreclaimable(found.Dataset), 0)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if mayBeBloated(found) {
		s.bloated = append(s.bloated, found)
	}
	switch {
	case found.Err != nil:
		why := report.ReasonOf(found.Err).For(address)
		if empty {
			advice := discover.EmptyFolderAdvice(found.Locator)
			why.Detail = Joined(why.Detail, advice.Detail)
			why.Step = advice.Step
		} else if why.Code == reason.LanceTooNew { // the verdict does not name the table
			why.Detail = address + ": " + why.Detail
		} else if lance.CatalogFailed(found.Err) {
			why = report.ReasonOf(found.Err).Then(lance.NextOf(found.Err))
			why.Detail = address + ": " + why.Detail
		} else if why.Code != reason.TableDamaged { // the usual steps are about a master's catalog
			why = why.Then(remedy.Step{})
		}
		why.Step = s.withTableFlags(why.Step)
		s.result.Failures = append(s.result.Failures, ScanFailure{Table: address, Error: why.Line(), Why: why})
	case skipped.Code != "":
		s.result.Skipped = append(s.result.Skipped, report.Skip(address, found.Locator, skipped))
	default:
		s.result.Tables = append(s.result.Tables, t)
		s.noteLarge(found, t)
		s.newer.Add(address, t.newerWriter)
		if t.Ails() {
			s.result.Ailing++
		}
		s.progress(&s.result)
	}
}

// examine reads a table's history before it advises work, which the application that has written it may rule out. In an
// object store that costs many requests, so there it does so only for a build.
func (s *scanner) examine(ctx context.Context, address string, found discover.Found, kept liveness.Kept) ScannedTable {
	t := examine(address, found, kept, s.Now())
	if len(t.Unindexed) == 0 && (len(t.Cures()) == 0 || !local.Folder(found.Locator).OnDisk()) {
		return t
	}
	history, err := new(inspect.Reader).History(ctx, found.Locator, s.place.options(ctx, found.Locator), inspect.History{})
	if err != nil { // the table was read, so only the advice is less sure
		return t
	}
	found.History = history
	return examine(address, found, kept, s.Now())
}

// kept reads what tags, branches and clones keep, if the table has anything to compact or to free. In an object store, a search
// for clones would double the requests of the scan, so it is left to the tables with much dead space.
func (s *scanner) kept(ctx context.Context, found discover.Found) liveness.Kept {
	if found.Loss.String() != "" { // a damaged table is advised nothing but a repair
		return liveness.Kept{}
	}
	h := health.Of(found.Dataset)
	if dead, _ := guessDead(found); dead < leastDeadEach && h.WornFragments == 0 && h.SmallFragments < health.SmallFragments {
		return liveness.Kept{}
	}
	var clones []discover.Clone
	if local.Folder(found.Locator).OnDisk() || mayBeBloated(found) {
		clones = s.place.clones(ctx)
	}
	kept, _ := liveness.ReadKept(ctx, new(tablefs.FS), found.Locator, s.place.options(ctx, found.Locator), clones) // it is only advice
	return kept
}

// withTableFlags lets a repair find a table of a REST catalog. The other cures need a master that has the catalog.
func (s *scanner) withTableFlags(step remedy.Step) remedy.Step {
	if !s.Folder.IsURL() || step.Command == nil || local.NeedsMaster(step.Command) {
		return step
	}
	return remedy.Run(step.Words(), step.Command.With(s.TableFlags()...))
}

// advise finds the run that cures the tables and indexes the columns that would gain, if there is anything to do.
func (s *scanner) advise(ctx context.Context) {
	result := &s.result
	all, known := s.readJournal(ctx)
	result.Ailing = len(only(result.Tables, func(t ScannedTable) bool { return t.Ails() }))
	if known && s.InnerFolder() == "" {
		result.Retention = s.retentionAdvice(&all)
	}
	for _, t := range result.Tables {
		if !t.blocked {
			result.AddUnindexed(t.Table, cmp.Or(t.rule, &all), t.buildable())
		}
	}
	result.GroupUnindexed()
	flags := AdvisedFlags(all, result.IndexAdvice, nil)
	if !result.Curable() && len(result.Unindexed) == 0 {
		return
	}
	result.Step = remedy.Run("", s.Command("run").With(flags...))
	if inner := s.InnerFolder(); inner != "" {
		result.Step = remedy.Run("take each folder that has a journal by itself, and begin with", remedy.Lancemaster("scan", inner))
	}
}

// readJournal has a master on a copy of the folder's journal, if it has one, say which work its rules are refused. It
// returns the rule for the whole folder, and whether the rules are known. If not, the scan advises as for a first run.
func (s *scanner) readJournal(ctx context.Context) (all rule.Rule, known bool) {
	all = rule.Rule{Tables: "local/**"}
	_, maintained, _ := s.NearestJournal(s.Folder)
	var tables []*ScannedTable
	for i := range s.result.Tables {
		if t := &s.result.Tables[i]; len(t.Problems)+len(t.Unindexed)+t.forgone.Fragments > 0 || t.reclaimable >= leastDeadEach {
			tables = append(tables, t)
		}
	}
	if len(tables) == 0 {
		return all, false
	}
	peek := &Session{Session: new(*s.Session.Session)}
	peek.Peeks = true
	err := peek.Run(ctx, peek.StartOnCopy, func(ctx context.Context) error {
		rules, err := readRuleSet(ctx, peek.Master)
		if err != nil {
			return err
		}
		if all.Tables, err = peek.pattern(ctx, ""); err != nil {
			return err
		}
		if i := slices.IndexFunc(rules.rules, func(r *rule.Rule) bool { return r.Tables == all.Tables }); i >= 0 {
			all = *rules.rules[i]
		}
		if len(all.Indexes) > 0 { // so that the advice repeats no misspelled column
			if plan, err := peek.Master.Plan(ctx, api.PlanBody{Rules: []rule.Rule{all}}); err == nil {
				s.result.Unknown = plan.Unknown
			}
		}
		inParallel(len(tables), readsAtOnce, func(i int) {
			locator, _ := uri.Rebase(tables[i].locator, string(s.Folder), string(peek.Folder)) // they differ behind a link
			if health, err := peek.Master.TableHealth(ctx, locator); err == nil && health.Rule != "" {
				tables[i].rule = rules.protecting(health)
				tables[i].refuse(health.Next)
				tables[i].forgone = health.Forgone
			}
		})
		return nil
	})
	return all, err == nil || !maintained
}

// retentionAdvice says what the rules without a retention would gain from one. all stands in where a table has no rule.
func (s *scanner) retentionAdvice(all *rule.Rule) (list reason.Notices) {
	gains := map[string]*report.RetentionGain{}
	var longest times.Duration // the rule of a table that gains nothing is not known
	for _, t := range s.result.Tables {
		longest = max(longest, t.ownRetention)
		r := cmp.Or(t.rule, all)
		if !r.NeedsOnlyRetention() {
			continue
		}
		if gains[r.Tables] == nil {
			gains[r.Tables] = report.NewRetentionGain(r)
		}
		gains[r.Tables].Add(t.forgone, t.reclaimable)
	}
	for _, tables := range slices.Sorted(maps.Keys(gains)) {
		gain := gains[tables]
		if gain.Heed(longest); !gain.Matters() {
			continue
		}
		note := gain.Notice()
		command := s.Command("run")
		if tables == all.Tables {
			note.Subject = ""
		} else {
			command = command.With("--tables", tables)
		}
		note.Step = remedy.Run(note.Words(), command.With("--keep-versions", gain.Retention.AsFlag()))
		list = append(list, note)
	}
	return list
}
