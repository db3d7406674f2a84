//go:build !nextlevel

package journal

import "testing"

// TestNextLevelIsRefused reads what the next build writes at the next level. That is a command that this build does not know,
// and a command and a record with an unknown field.
func TestNextLevelIsRefused(t *testing.T) {
	values := pinnedNextLevel(t)
	if len(values) < 3 {
		t.Fatalf("only %d values are pinned", len(values))
	}
	for name, data := range values {
		wantUnsupported(t, nextLevelSubject(name), data)
	}
}
