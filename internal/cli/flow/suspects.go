package flow

import (
	"context"
	"encoding/json"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
)

// Some damage shows only when a file is decoded. So each check decodes the files in which the last one found damage. They
// are in the journal, or after a check with a temporary journal in a note in the user's state folder.

// recentJobs is how far back in a table's jobs its last report is looked for.
const recentJobs = "200"

// readHistory gives a table's VERIFY its suspects. It returns a REPAIR or an UNDO of the table that has not ended, or nil.
func (v *verifier) readHistory(ctx context.Context, t *CheckedTable) (unfinished *api.Job, _ error) {
	var noted []string
	if text, err := os.ReadFile(v.suspectsFile(t)); err == nil {
		_ = json.Unmarshal(text, &noted) // one that was cut by a crash is as good as none
	}
	t.suspect(noted)
	if v.Temporary {
		return nil, nil //nolint:nilnil // a new journal has no jobs
	}
	list, err := v.Master.Jobs(ctx, url.Values{"table": {t.verify.request.Table}, "limit": {recentJobs}})
	if err != nil {
		return nil, ctx.Err() // the submission says what is wrong with the table
	}
	reported := false
	undone := map[job.ID]bool{}
	for _, j := range list.Jobs { // the newest first
		switch kind := j.Spec.Mutation; {
		case (kind == mutation.Repair || kind == mutation.Undo) && !j.Settled():
			unfinished = &j
		case kind == mutation.Undo && !reported:
			undone[j.Spec.Undoes.Job] = true
		case j.Report() != nil && !j.Spec.Integrity.KeyOnly && (!reported || undone[j.ID]):
			reported = true
			t.suspect(damagedFiles(j.Report()))
		}
	}
	return unfinished, nil
}

func (t *CheckedTable) suspect(files []string) {
	suspects := &t.verify.request.Integrity.Suspects
	for _, file := range files {
		if len(*suspects) < integrity.MaxFiles && !slices.Contains(*suspects, file) {
			*suspects = append(*suspects, file)
		}
	}
}

func damagedFiles(r *integrity.Report) (files []string) {
	for _, f := range r.Findings {
		if f.Scope != integrity.Recorded {
			files = append(files, f.File)
		}
	}
	return files
}

// saveSuspects keeps what a temporary journal would forget. It may fail: the repair command that is printed finds the same.
func (v *verifier) saveSuspects(t *CheckedTable) {
	path := v.suspectsFile(t)
	if path == "" || t.Report == nil {
		return
	}
	files := damagedFiles(t.Report)
	if !v.Temporary || len(files) == 0 {
		_ = os.Remove(path)
		return
	}
	if text, err := json.Marshal(files); err == nil && os.MkdirAll(filepath.Dir(path), 0o700) == nil {
		_ = os.WriteFile(path, text, 0o600)
	}
}

// suspectsFile is empty for a table that is only known by its name, and for a user without a home folder.
func (v *verifier) suspectsFile(t *CheckedTable) string {
	state, ok := v.StateFolder()
	if !ok || t.place == "" {
		return ""
	}
	return filepath.Join(state, "suspects", local.FileNameOf(t.place)+".json")
}
