package watch

import (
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

// loggedPlan is a lookup, as the logger writes it.
const loggedPlan = "[2027-01-01T03:00:49Z DEBUG lance_datafusion_exec::exec] Executing plan:\n" +
	"    LanceRead: uri=db/t.lance/data, projection=[id], num_fragments=1, range_before=None, range_after=None, " +
	`row_id=false, row_addr=false, full_filter=id = Utf8("secret"), refine_filter=id = Utf8("secret")` + "\n    \n"
