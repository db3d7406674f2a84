package cli

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/value"
)

// tableState is what verify or repair has to say of a table.
type tableState string

const (
	stateHealthy    tableState = "healthy"
	stateDamaged    tableState = "damaged" // also if a part of the damage was repaired
	stateRepaired   tableState = "repaired"
	stateFailed     tableState = "failed"
	stateSkipped    tableState = "skipped"
	stateUnfinished tableState = "unfinished"
)

// checkedTable is one table of a verify or a repair.
type checkedTable struct {
	Table   string            `json:"table"` // as another command with the same master takes it
	URI     string            `json:"uri,omitzero"`
	State   tableState        `json:"state"`
	Report  *integrity.Report `json:"report,omitzero"`
	Job     job.ID            `json:"job_id,omitzero"` // the table's last one, unless the journal was temporary
	Figures job.Figures       `json:"figures,omitzero"`
	Message string            `json:"message,omitzero"` // why it has failed, was skipped or was not repaired
	Next    string            `json:"next,omitzero"`
	Undo    string            `json:"undo,omitzero"`    // the command that takes its repair back
	Copy    string            `json:"copy,omitzero"`    // the URI of its copy, with --from
	NoCopy  bool              `json:"no_copy,omitzero"` // --from is a folder of tables, and has none of this one

	options        integrity.Options // the command's, with its own copy
	place          folder            // its folder without links and suffix, if the argument was one
	status         int               // the exit status of a failure
	verify, repair *order
}

// verifyResult is what verify and repair print.
type verifyResult struct {
	Tables  []*checkedTable `json:"tables"`
	Damaged int             `json:"damaged"` // tables that still are
	Seconds float64         `json:"seconds"`
}

// verification is one verify, or the first half of a repair.
type verification struct {
	selection
	readData string
	options  integrity.Options
	began    time.Time
	result   verifyResult
}

func (a *cli) newVerification() *verification {
	return &verification{selection: selection{folderSession: &folderSession{cli: a, resumes: "run it again"}}}
}

func (v *verification) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&v.readData, "read-data", "", "also decode the rows and query the indexes: all, or with = a `SHARE` of them, as --read-data=10%")
	f.Lookup("read-data").NoOptDefVal = "100%"
	f.StringVar(&v.options.Copy, "from", "", "a `COPY` of the table or of a folder of tables, as a path or a URI, from which a repair takes damaged files")
	v.folderSession.addFlags(cmd, "the time limit")
	counted := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		for _, arg := range args {
			if _, err := value.Share(arg); err == nil && cmd.Flags().Changed("read-data") && !isFolder(arg) {
				return usagef("a share needs an equals sign: write --read-data=%s", arg).of(cmd)
			}
		}
		return counted(cmd, args)
	}
}

// prepare reads the command line.
func (v *verification) prepare(arg string) (err error) {
	v.arg, v.began = arg, v.now()
	if err := cmp.Or(v.checkFlags(), filled(v.cmd, "read-data", "from", "strategy")); err != nil {
		return err
	}
	if v.readData != "" {
		if v.options.ReadShare, err = value.Share(strings.Replace(v.readData, "all", "100%", 1)); err != nil {
			return usagef("--read-data: %v", err)
		}
	}
	if v.options.Copy == "" {
		return nil
	}
	path, err := api.LocalPath(v.options.Copy)
	if err != nil {
		return err
	}
	if v.options.Copy, err = scanLocator(path); err != nil {
		return err
	}
	if dir, local := uri.LocalPath(v.options.Copy); local && !v.access.namesMaster() && !isFolder(dir) {
		return usagef("--from: there is no folder %s; name a copy of the table, or of its folder", dir)
	}
	return nil
}

// verify finds the tables, and has each one checked.
func (v *verification) verify(ctx context.Context) error {
	if err := v.cancelLeftovers(ctx); err != nil {
		return err
	}
	if err := v.findTables(ctx); err != nil {
		return err
	}
	var earlier, checks []*order
	for _, t := range v.result.Tables {
		if t.verify == nil {
			continue
		}
		unfinished, err := v.recall(ctx, t)
		if err != nil {
			return err
		}
		if unfinished != nil && v.needs != anyJournal { // it would make the plan stale
			v.note("job %d has not ended, and goes first: %s", unfinished.job.ID, text.Change(*unfinished.job))
			earlier = append(earlier, unfinished)
		}
		checks = append(checks, t.verify)
	}
	err := v.carryOut(ctx, earlier...)
	if err == nil {
		for _, o := range earlier {
			v.note("job %d: %s", o.job.ID, text.Ended(*o.job))
		}
		err = v.carryOut(ctx, checks...)
	}
	for _, t := range v.result.Tables {
		if t.verify != nil {
			v.take(t, t.verify)
			v.remember(t)
		}
	}
	unresolved := func(t *checkedTable) bool { return t.Report != nil && t.Copy != "" && t.Copy == v.options.Copy }
	if len(v.result.Tables) > 1 && slices.ContainsFunc(v.result.Tables, unresolved) { // in a bucket, only the master can tell
		v.result.Tables = nil
		return oneCopyForMany()
	}
	return err
}

func oneCopyForMany() error {
	return usagef("--from is the copy of one table; name one table, or give --from the folder that holds the copies")
}

func (v *verification) findTables(ctx context.Context) error {
	one, many, err := v.tables(ctx)
	if err != nil {
		return err
	}
	if one != "" {
		many = []tableOutcome{{Table: one, Submitted: api.Submitted{Outcome: outcomeNotStarted}}}
	} else if backup := folder(v.options.Copy); backup.onDisk() && backup.isTable() {
		return oneCopyForMany()
	}
	for _, found := range many {
		t := &checkedTable{Table: folder(found.Table).String(), State: stateUnfinished, Message: found.Detail, place: v.placeOf(found.Table)}
		switch found.Outcome {
		case outcomeSkipped:
			t.State = stateSkipped
		case outcomeRefused:
			t.State, t.status = stateFailed, exitFailed
		default:
			t.verify = &order{request: job.Submission{Mutation: mutation.Verify, Table: found.Table, Integrity: v.options}}
		}
		v.result.Tables = append(v.result.Tables, t)
	}
	return nil
}

// placeOf returns the same folder for a table, whether it was named or found in a listing.
func (v *verification) placeOf(table string) folder {
	if v.folder == "" {
		return ""
	}
	place := v.folder.resolved()
	if !uri.IsAddress(table) {
		place = folder(uri.Below(string(folder(v.catalog.Root).resolved()), strings.TrimPrefix(table, v.catalog.Name+"/")))
	}
	return folder(strings.TrimSuffix(string(place), lance.Suffix))
}

// take notes what has become of a table's VERIFY or REPAIR.
func (v *verification) take(t *checkedTable, o *order) {
	var report *integrity.Report
	if j := o.job; j != nil {
		t.Table, t.URI, report = v.nameOf(j.Target), j.Target.Locator, j.Report()
		t.Copy = j.Spec.Integrity.Copy
		t.NoCopy = t.Copy == "" && v.options.Copy != ""
		t.options = v.options
		t.options.Copy = t.Copy
		if v.scratch == "" {
			t.Job = j.ID
		}
		if _, refusal := j.Undoable(); refusal == nil {
			t.Undo = v.undoCommand(j.ID)
		}
	}
	if report != nil {
		t.Report, t.Figures = report, o.job.Result.Figures
	}
	t.Next = ""
	switch failure := o.failure(); {
	case o.job != nil && o.job.LeftDamage():
		t.State = stateDamaged
		if report.Repairable() {
			t.Next = repairCommand(t.Table, t.options, report) + v.sameMaster()
		}
		if report.Repaired {
			t.Message = text.Happened(*o.job)
		} else if o.job.Result.Outcome == job.OutcomeStale {
			t.Message = "nothing was changed: the table is no longer as it was, and the repair would now have another loss"
		}
	case failure != nil:
		t.State, t.status, t.Message, t.Next = stateFailed, failure.status, failure.message, failure.next
	case o.job == nil || !settled(*o.job):
		t.State = stateUnfinished
	case report == nil && o == t.verify:
		t.State, t.status, t.Message = stateFailed, exitNotCommitted, "the worker has sent no report"
	case report != nil && report.Repaired:
		t.State = stateRepaired
	default:
		t.State, t.Report = stateHealthy, report
	}
}

// end prints the result, also if it was cut short by cause, and makes the worst of it the exit status.
func (v *verification) end(ctx context.Context, cause error, people func(*page)) error {
	res := &v.result
	if ctx.Err() != nil && cause != nil {
		cause = v.stopped(context.Cause(ctx))
		_ = v.cancelLeftovers(context.WithoutCancel(ctx)) // else a later run would carry out the checks
	}
	if len(res.Tables) == 0 {
		return cause
	}
	res.Damaged = len(v.inState(stateDamaged))
	res.Seconds = v.now().Sub(v.began).Round(time.Millisecond).Seconds()
	if err := cmp.Or(v.print(res, people), cause); err != nil {
		return err
	}
	failed := v.inState(stateFailed)
	for _, t := range failed[:min(len(failed), worstShown)] {
		v.say(t.Table+": "+t.Message, t.Next)
	}
	switch {
	case res.Damaged > 0:
		return &statusError{status: exitDamaged}
	case len(failed) > 0:
		return &statusError{status: slices.MaxFunc(failed, func(a, b *checkedTable) int { return a.status - b.status }).status}
	}
	return nil
}

func (v *verification) inState(state tableState) []*checkedTable {
	return slices.DeleteFunc(slices.Clone(v.result.Tables), func(t *checkedTable) bool { return t.State != state })
}
