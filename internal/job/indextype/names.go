package indextype

import (
	"strings"

	"golang.org/x/text/cases"
	"golang.org/x/text/language"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// MaxIndexName bounds an index name at admission, in bytes.
const MaxIndexName = 64

// ReservedPrefix begins the names of the indexes that Lance keeps for itself.
const ReservedPrefix = "__lance_"

// NormalizeName returns the spelling under which an index name is fenced: its lower case by Unicode's full
// mapping, whatever the language. The datasets' other writers compare names by Java's toLowerCase(Locale.ROOT), which
// gives the same result with two exceptions. Letters that only the newer Unicode table has may differ. So may a capital
// sigma if digits, '_', '-' or ':' stand between it and another letter. In "a_\u03A3" Java writes the final form, and
// this function the other one. Either way a name has one key.
//
// The key is computed once, before admission, and travels in the journal. No state
// machine computes it again, since another build may have other tables.
func NormalizeName(s string) string {
	// A Caser keeps state between calls, so each call has its own.
	return cases.Lower(language.Und).String(s)
}

// CheckName refuses an index name that no caller may ask for. The error is a
// *Refusal.
func CheckName(s string) error {
	if r := checkIndexName(s); r != nil {
		return r
	}
	return nil
}

func checkIndexName(s string) *refuse.Refusal {
	if r := refuse.CheckName("the index name", s); r != nil {
		return r
	}
	if r := refuse.CheckText("the index name", s, MaxIndexName); r != nil {
		return r
	}
	key := NormalizeName(s)
	if strings.HasPrefix(key, ReservedPrefix) {
		return ReservedName()
	}
	return refuse.CheckName("the normalized index name", key)
}

// ReservedName refuses an index name with the ReservedPrefix.
func ReservedName() *refuse.Refusal {
	return refuse.With(refuse.CodeInvalid, "index names beginning "+ReservedPrefix+" in any case belong to Lance itself",
		"choose another name")
}
