package hold

import "testing"

func TestWhatAScopeCovers(t *testing.T) {
	for _, c := range []struct {
		tables, table string
		want          bool
	}{
		{"s3://b/db/t.lance", "s3://b/db/t.lance", true},
		{"s3://b/db/t", "s3://b/db/t.lance", true},
		{"s3://b/db/t.lance", "s3://b/db/t", true},
		{"s3://b/db/t", "s3://b/db/t2.lance", false},
		{"s3://b/db", "s3://b/db/a/t.lance", true},
		{"s3://b/db", "s3://b/db2/t.lance", false},
		{"s3://b/db/logs_*", "s3://b/db/logs_1.lance", true},
		{"s3://b/db/logs_*.lance", "s3://b/db/logs_1.lance", true},
		{"s3://b/db/logs_*", "s3://b/db/items.lance", false},
		{"s3://b/db/*", "s3://b/db/a/t.lance", false},
		{"s3://b/db/**/t", "s3://b/db/a/t.lance", true},
		{"s3://b/db/**", "s3://b/db2/t.lance", false},
	} {
		folder, pattern, refusal := SplitPattern(c.tables)
		if refusal != nil {
			t.Fatal(refusal)
		}
		if got := (Scope{Locator: folder, Pattern: pattern}).Covers(c.table); got != c.want {
			t.Errorf("%s covers %s: %t", c.tables, c.table, got)
		}
	}
	if _, _, refusal := SplitPattern("lake/["); refusal == nil {
		t.Error("a malformed pattern is accepted")
	}
}
