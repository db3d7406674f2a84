package cli

import (
	"context"
	"encoding/json"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
)

// Some damage shows only when a file is decoded. So each check decodes the files in which the last one found damage. They
// are in the journal, or after a check with a temporary journal in a note in the user's state folder.

// recentJobs is how far back in a table's jobs its last report is looked for.
const recentJobs = "200"

// recall gives a table's VERIFY its suspects. It returns a REPAIR or an UNDO of the table that has not ended, or nil.
func (v *verification) recall(ctx context.Context, t *checkedTable) (unfinished *order, _ error) {
	var noted []string
	if text, err := os.ReadFile(v.suspectsFile(t)); err == nil {
		_ = json.Unmarshal(text, &noted) // one that was cut by a crash is as good as none
	}
	t.suspect(noted)
	if v.scratch != "" {
		return nil, nil //nolint:nilnil // a new journal has no jobs
	}
	list, err := v.master.Jobs(ctx, url.Values{"table": {t.verify.request.Table}, "limit": {recentJobs}})
	if err != nil {
		return nil, ctx.Err() // the submission says what is wrong with the table
	}
	reported, undone := false, map[job.ID]bool{}
	for _, j := range list.Jobs { // the newest first
		switch kind := j.Spec.Mutation; {
		case (kind == mutation.Repair || kind == mutation.Undo) && !settled(j):
			unfinished = &order{job: &j}
		case kind == mutation.Undo && !reported:
			undone[j.Spec.Undoes.Job] = true
		case j.Report() != nil && !j.Spec.Integrity.KeyOnly && (!reported || undone[j.ID]):
			reported = true
			t.suspect(damagedFiles(j.Report()))
		}
	}
	return unfinished, nil
}

func (t *checkedTable) suspect(files []string) {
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

// remember keeps what a temporary journal would forget. It may fail: the repair command that is printed finds the same.
func (v *verification) remember(t *checkedTable) {
	path := v.suspectsFile(t)
	if path == "" || t.Report == nil {
		return
	}
	files := damagedFiles(t.Report)
	if v.scratch == "" || len(files) == 0 {
		_ = os.Remove(path)
		return
	}
	if text, err := json.Marshal(files); err == nil && os.MkdirAll(filepath.Dir(path), 0o700) == nil {
		_ = os.WriteFile(path, text, 0o600)
	}
}

// suspectsFile is empty for a table that is only known by its name, and for a user without a home folder.
func (v *verification) suspectsFile(t *checkedTable) string {
	state, ok := v.stateFolder()
	if !ok || t.place == "" {
		return ""
	}
	return filepath.Join(state, "suspects", fileNameOf(t.place)+".json")
}
