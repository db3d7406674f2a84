package planner

import (
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
)

func TestLockOut(t *testing.T) {
	const flag = 1 << 18 // since Lance 15
	old := job.Writer{Version: readers.Lance(14, 0), At: 1}
	upgraded := job.Writer{Version: readers.Lance(15, 0), At: 2}
	for name, c := range map[string]struct {
		manifest lance.Dataset
		writers  []job.Writer
		declared readers.LanceVersion
		want     string
	}{
		"writer flag":       {lance.Dataset{WriterFlags: flag}, []job.Writer{old}, 0, "no longer write"},
		"reader flag":       {lance.Dataset{ReaderFlags: flag}, []job.Writer{old}, 0, "no longer open"},
		"declared reader":   {lance.Dataset{ReaderFlags: flag}, nil, old.Version, "no longer open"},
		"it only reads":     {lance.Dataset{WriterFlags: flag}, nil, old.Version, ""},
		"upgraded":          {lance.Dataset{ReaderFlags: flag}, []job.Writer{old, upgraded}, 0, ""},
		"experimental flag": {lance.Dataset{ReaderFlags: 1 << 6}, []job.Writer{old}, 0, ""},
		"its own commit":    {lance.Dataset{ReaderFlags: flag, Timestamp: old.At.Time()}, []job.Writer{old}, 0, ""},
	} {
		in := Input{Rule: &rule.Rule{OldestReader: c.declared}, Manifest: &c.manifest, Settings: job.NewLive().Settings(), Now: time.UnixMilli(3)}
		in.History.Writers = c.writers
		var got string
		if problems := For(in).Problems; len(problems) > 0 {
			got = problems[0].Line()
		}
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: %q", name, got)
		}
	}
}
