package auth_test

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api/auth"
)

func TestNamesOfCallers(t *testing.T) {
	for _, good := range []string{"ci", "Ada Lovelace", "été", "systems", "a:b", "x@example.com", strings.Repeat("n", auth.MaxCaller)} {
		if err := auth.CheckCaller(good); err != nil {
			t.Errorf("%q: %v", good, err)
		}
	}
	for _, bad := range []string{
		"", " ", "system", "System", "system ", " system", "sys\u200btem", "system\u200b", "\u202emetsys", "ad\u00ada", "a\u00a0b",
		"unverified:ada", "Unverified:ada", "unverified:", "ada ", " ada", "a\nb", "a\x1bb", "a\u2028b", "\xff", "a\ufeff",
		strings.Repeat("n", auth.MaxCaller+1), strings.Repeat("é", auth.MaxCaller/2+1),
	} {
		if auth.CheckCaller(bad) == nil {
			t.Errorf("%q may be a caller's name", bad)
		}
	}
}
