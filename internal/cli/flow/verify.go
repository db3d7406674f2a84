package flow

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// TableState is what verify or repair has to say of a table.
type TableState string

// The states.
const (
	StateHealthy    TableState = "healthy"
	StateDamaged    TableState = "damaged" // also if a part of the damage was repaired
	StateRepaired   TableState = "repaired"
	StateFailed     TableState = "failed"
	StateSkipped    TableState = "skipped"
	StateUnfinished TableState = "unfinished"
)

// CheckedTable is one table of a verify or a repair.
type CheckedTable struct {
	Table   string            `json:"table"` // as another command with the same master takes it
	URI     string            `json:"uri,omitzero"`
	State   TableState        `json:"state"`
	Report  *integrity.Report `json:"report,omitzero"`
	Job     job.ID            `json:"job_id,omitzero"` // the table's last one, unless the journal was temporary
	Figures job.Figures       `json:"figures,omitzero"`
	Remark
	Undo   string `json:"undo,omitzero"`    // the command that takes its repair back
	Copy   string `json:"copy,omitzero"`    // the URI of its copy, with --from
	NoCopy bool   `json:"no_copy,omitzero"` // --from is a folder of tables, and has none of this one

	Options  integrity.Options `json:"-"` // the command's, with its own copy
	Accepted bool              `json:"-"` // the user has agreed to its repair

	place  local.Folder // its folder without links and suffix, if the argument was one
	verify *task
}

// VerifyResult is what a verify has found, or a repair has left.
type VerifyResult struct {
	Tables  []*CheckedTable `json:"tables"`
	Damaged int             `json:"damaged"` // tables that still are
	Seconds float64         `json:"seconds"`
}

// InState returns the tables that have a state.
func (r *VerifyResult) InState(state TableState) []*CheckedTable {
	return only(r.Tables, func(t *CheckedTable) bool { return t.State == state })
}

// Repairable returns the damaged tables that have a plan.
func (r *VerifyResult) Repairable() []*CheckedTable {
	return only(r.InState(StateDamaged), func(t *CheckedTable) bool { return t.Report.Repairable() })
}

type verifier struct {
	selection
	options integrity.Options
	confirm func(context.Context, *VerifyResult) error
	result  VerifyResult
}

// Verify looks for damage in tables. With confirm it also repairs them, once that has accepted the plans.
func Verify(ctx context.Context, s *Session, tables string, o integrity.Options, confirm func(context.Context, *VerifyResult) error) (*VerifyResult, error) {
	v := &verifier{selection: selection{s, tables}, options: o, confirm: confirm}
	if confirm != nil {
		s.Need = local.NewJournal
	}
	began := s.Now()
	err := s.Run(ctx, v.findMaster, v.work)
	result := &v.result
	if len(result.Tables) == 0 {
		return nil, err
	}
	result.Damaged = len(result.InState(StateDamaged))
	result.Seconds = s.secondsSince(began)
	var failed failures
	for _, t := range result.InState(StateFailed) {
		failed.add(t.Table, t.Remark)
	}
	if result.Damaged > 0 {
		failed.status = exit.Damaged
	}
	return result, cmp.Or(err, failed.err())
}

func (v *verifier) work(ctx context.Context) error {
	err := v.verify(ctx)
	if err == nil && v.confirm != nil && len(v.result.Repairable()) > 0 {
		err = v.repair(ctx)
	}
	if err != nil && ctx.Err() != nil {
		_ = v.CancelLeftovers(context.WithoutCancel(ctx)) // else a later run would carry out the checks
		return ctx.Err()
	}
	return err
}

// verify finds the tables, and has each one checked.
func (v *verifier) verify(ctx context.Context) error {
	if err := v.CancelLeftovers(ctx); err != nil {
		return err
	}
	if err := v.findTables(ctx); err != nil {
		return err
	}
	checked := only(v.result.Tables, func(t *CheckedTable) bool { return t.verify != nil })
	var earlier []*api.Job
	var checks []*task
	for _, t := range checked {
		unfinished, err := v.readHistory(ctx, t)
		if err != nil {
			return err
		}
		if unfinished != nil && v.confirm != nil { // it would make the plan stale
			v.Behind(*unfinished)
			earlier = append(earlier, unfinished)
		}
		checks = append(checks, t.verify)
	}
	var err error
	for _, j := range earlier {
		if err == nil {
			err = v.await(ctx, j)
		}
	}
	if err == nil {
		err = v.carryOut(ctx, checks...)
	}
	for _, t := range checked {
		v.record(t, t.verify)
		v.saveSuspects(t)
	}
	unresolved := func(t *CheckedTable) bool { return t.Report != nil && t.Copy != "" && t.Copy == v.options.Copy }
	if len(v.result.Tables) > 1 && slices.ContainsFunc(v.result.Tables, unresolved) { // in a bucket, only the master can tell
		v.result.Tables = nil
		return oneCopyForMany()
	}
	return err
}

func oneCopyForMany() error {
	return exit.Usagef("--from is the copy of one table; name one table, or give --from the folder that holds the copies")
}

func (v *verifier) findTables(ctx context.Context) error {
	tables, single, err := v.tables(ctx)
	if err != nil {
		return err
	}
	if backup := local.Folder(v.options.Copy); !single && backup.OnDisk() && backup.IsTable() {
		return oneCopyForMany()
	}
	for _, found := range tables {
		t := &CheckedTable{Table: local.Folder(found.Table).String(), State: StateUnfinished, place: v.placeOf(found.Table)}
		t.Message = found.Detail
		switch found.Outcome {
		case outcomeSkipped:
			t.State = StateSkipped
		case outcomeRefused:
			t.State = StateFailed
			t.status = exit.Failed
		default:
			t.verify = &task{request: intake.Submission{Mutation: mutation.Verify, Table: found.Table, Options: job.Options{Integrity: v.options}}}
		}
		v.result.Tables = append(v.result.Tables, t)
	}
	return nil
}

// placeOf returns the same folder for a table, whether it was named or found in a listing.
func (v *verifier) placeOf(table string) local.Folder {
	if v.Folder == "" {
		return ""
	}
	place := v.Folder.Resolved()
	if !uri.IsAddress(table) {
		place = local.Folder(uri.Below(string(local.Folder(v.Catalog.Root).Resolved()), strings.TrimPrefix(table, v.Catalog.Name+"/")))
	}
	return local.Folder(strings.TrimSuffix(string(place), lance.Suffix))
}

// repair carries out the plans, once the user has accepted their loss.
func (v *verifier) repair(ctx context.Context) error {
	if err := v.confirm(ctx, &v.result); err != nil {
		return err
	}
	tables := v.result.Repairable()
	var repairs []*task
	for _, t := range tables {
		t.Accepted = true
		request := intake.Submission{Mutation: mutation.Repair, Table: t.verify.request.Table, Options: job.Options{Integrity: t.Options.Accepting(t.Report)}}
		repairs = append(repairs, &task{request: request})
	}
	err := v.carryOut(ctx, repairs...)
	for i, t := range tables {
		v.record(t, repairs[i])
	}
	return err
}

// record notes what has become of a table's VERIFY or REPAIR.
func (v *verifier) record(t *CheckedTable, done *task) {
	var report *integrity.Report
	j := done.Job
	if j != nil {
		report = j.Report()
		v.recordJob(t, j)
	}
	t.Step = remedy.Step{}
	switch failure := v.failure(done); {
	case j != nil && j.LeftDamage():
		t.State = StateDamaged
		t.Code = reason.TableDamaged
		if report.Repairable() {
			t.Step = remedy.Run("", RepairCommand(t.Table, t.Options, report).With(v.TableFlags()...))
		}
		if report.Repaired {
			t.Message = text.Happened(*j)
		} else if j.Result.Outcome == job.OutcomeStale {
			t.Message = "nothing was changed: the table is no longer as it was, and the repair would now have another loss"
		}
	case failure != nil:
		t.State = StateFailed
		t.Remark = remarkOf(failure)
	case j == nil || !j.Settled():
		t.State = StateUnfinished
	case report == nil && done == t.verify:
		t.State = StateFailed
		t.Remark = remarkOf(exit.With(exit.NotCommitted, "the worker has sent no report"))
	default:
		t.State = StateHealthy
		t.Code = ""
		t.Report = v.located(j)
		if report != nil && report.Repaired {
			t.State = StateRepaired
		}
	}
}

func (v *verifier) recordJob(t *CheckedTable, j *api.Job) {
	t.Table = v.NameOf(j.Target)
	t.URI = j.Target.Locator
	t.Copy = j.Spec.Integrity.Copy
	t.NoCopy = t.Copy == "" && v.options.Copy != ""
	t.Options = v.options
	t.Options.Copy = t.Copy
	if !v.Temporary {
		t.Job = j.ID
	}
	if _, refusal := j.Undoable(); refusal == nil {
		t.Undo = v.UndoCommand(j.ID).String()
	}
	if j.Report() != nil {
		t.Report = v.located(j)
		t.Figures = j.Result.Figures
	}
}

// located returns a job's report, or nil, with commands that find the same journal.
func (v *verifier) located(j *api.Job) *integrity.Report {
	if j.Report() == nil {
		return nil
	}
	report := *j.Report()
	report.Remarks = slices.Clone(report.Remarks)
	for i, remark := range report.Remarks {
		why := v.Locate(remark.Notice().Reason, text.TableName(j.Target), j.Target.Locator)
		report.Remarks[i].Parts = reason.PartsOf(remark.Parts.Detail, why.Step)
	}
	return report.WithLines()
}

// RepairCommand finds the damage of a report again, and makes the same plan.
func RepairCommand(table string, o integrity.Options, r *integrity.Report) remedy.Command {
	command := hint.RepairCommand(table)
	if (o.ReadShare > 0 || o.ReadBytes > 0) && slices.ContainsFunc(r.Findings, needsDecoding) {
		command = command.With("--read-data")
	}
	if o.Copy != "" {
		command = command.With("--from", local.Folder(o.Copy).String())
	}
	if o.Strategy != "" {
		command = command.With("--strategy", string(o.Strategy))
	}
	return command
}

// needsDecoding reports whether a check of the structure alone may miss a finding.
func needsDecoding(f integrity.Finding) bool {
	inside := f.Problem == "zeroed" || f.Problem == "corrupt"
	return f.Kind == "blob" || inside && (f.Kind == "data" || f.Kind == "index" || f.Kind == "deletion")
}
