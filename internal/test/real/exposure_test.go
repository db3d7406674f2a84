//go:build real && linux

package real

import "testing"

// The optimize() and the partial upserts of lancedb 0.30 can go wrong once new rows are in a full-text index.
func TestARuleExtendsTheIndexOfAnOldApplicationOnlyIfItAcceptsTheBugs(t *testing.T) {
	t.Parallel()
	tb := newTable(t, 400, nil)
	d := disk{t, []string{"XDG_STATE_HOME=" + t.TempDir()}}
	d.says(0, "text_idx", "run", tb.folder, "--oldest-reader", "lancedb-0.30.0", "--index", "text:inverted")
	tb.lance("append", "1")

	d.says(0, "give the rule --accept-client-bugs", "run", tb.folder, "--index", "text:inverted")
	tb.lance("append", "1")
	// Where the job succeeds with another index, the reason stands, too.
	d.says(0, "", "run", tb.folder, "--index", "vec:ivf_flat")
	tb.lance("append", "1")
	d.says(0, "give the rule --accept-client-bugs", "run", tb.folder, "--index", "vec:ivf_flat")
	d.says(0, "indexed 600 rows in text_idx", "run", tb.folder, "--accept-client-bugs")
}
