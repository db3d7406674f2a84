package cli

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job/redaction"
)

func TestAFilterIsReadAsPeopleGiveIt(t *testing.T) {
	const filter = "owner = 'ada'"
	for _, c := range []struct {
		where, file, input string
		refusal            string
	}{
		{where: filter},
		{where: "-", input: "\ufeff" + filter + ";\r\n"},
		{file: "-", input: filter + "\n"},
		{where: "-", input: " ;\n", refusal: "empty"},
		{where: "-", input: filter + strings.Repeat(" ", redaction.MaxFilter) + "AND id = 1", refusal: "more than"},
		{file: filter, refusal: "no such file"},
		{where: filter, file: "-", refusal: "either"},
	} {
		a := &cli{Console: &output.Console{In: strings.NewReader(c.input)}}
		o := flow.ReclaimOptions{Erase: true}
		err := a.takeFilter(&o, c.where, c.file)
		switch {
		case c.refusal == "" && (err != nil || o.Where != filter):
			t.Errorf("%+v: got %q and %v", c, string(o.Where), err)
		case c.refusal != "" && (err == nil || !strings.Contains(err.Error(), c.refusal) || strings.Contains(err.Error(), "'ada'")):
			t.Errorf("got %v, want %q without the filter", err, c.refusal)
		}
	}
	if err := new(cli).takeFilter(&flow.ReclaimOptions{}, filter, ""); err == nil {
		t.Error("a filter is taken without --erase")
	}
}
