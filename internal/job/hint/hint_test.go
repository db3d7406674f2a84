package hint_test

import (
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

func TestHints(t *testing.T) {
	for _, c := range [][2]string{
		{hint.RebuildCommand("lake/my t", "vec", "Vec_idx", 0).String(), "lancemaster index create 'lake/my t' vec --replace"},
		{hint.RebuildCommand("lake/t", "vec", "mine", 0.95).String(), "lancemaster index create lake/t vec --name mine --replace --recall 0.95"},
		{hint.CreateCommand("lake/a\n'b\x1b", "-x.y", "").String(), `lancemaster index create $'lake/a\n\'b\033' ` + "'`-x`.y'"},
		{hint.KeepCommand("lake/a*[1").String(), `lancemaster keep 'lake/a\*\[1'`},
		{hint.SeeIndexes(remedy.Table).For(hint.TableArgs("s3://b/$1", "c")...).Next, "see the indexes with: lancemaster index list 's3://b/$1' --catalog c"},
		{job.FormatRecall(0.989), "0.989"},
		{job.FormatRecall(0.9499), "0.949"},
		{job.FormatRecall(1), "1.000"},
	} {
		if c[0] != c[1] {
			t.Errorf("got %q, want %q", c[0], c[1])
		}
	}
}
