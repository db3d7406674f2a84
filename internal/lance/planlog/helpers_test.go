package planlog

import (
	"strings"
	"testing"
)

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("got\n%v\nwant\n%v", got, want)
	}
}

// record writes a plan as the logger does.
func record(plan string) string {
	return "[2027-01-01T03:00:49Z DEBUG lance_datafusion_exec::exec] Executing plan:" + strings.ReplaceAll("\n"+plan+"\n", "\n", "\n    ") + "\n"
}

func scan(table, column, filter string) string {
	return "LanceRead: uri=" + table + "/data, projection=[" + column + "], num_fragments=1, range_before=None, range_after=None, " +
		"row_id=false, row_addr=false, full_filter=" + filter + ", refine_filter=" + filter
}

func lookupPlan(value string) string {
	return record(scan("db/t.lance", "id", `id = Utf8("`+value+`")`))
}
