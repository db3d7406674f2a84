package oldtext

import (
	"reflect"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// The texts are those of release 0.5.0, but for the one with TABLE, which a newer worker leaves at feature level 4.

func TestFailures(t *testing.T) {
	const damaged = "/t/data/a.lance is damaged: it is empty"
	repair := remedy.Lancemaster("repair", remedy.Table)
	for message, want := range map[string]reason.Parts{
		"simulated: no index was built": {Detail: "simulated: no index was built"},
		"nothing was sent or nothing was accepted; safe to resubmit: backend 1 answered NOT_IMPLEMENTED_ERROR: lanceworker-stub accepts no work": {
			Detail: "backend 1 refused the job (not implemented): lanceworker-stub accepts no work",
		},
		damaged + "; see what can be done with: lancemaster repair":             {Detail: damaged, Action: "see what can be done with", Command: repair},
		damaged + "; see what can be done with: lancemaster repair TABLE":       {Detail: damaged, Action: "see what can be done with", Command: repair},
		damaged + "; rebuild i_idx with --replace, or with: lancemaster repair": {Detail: damaged, Action: "rebuild i_idx with --replace, or with", Command: repair},
	} {
		if got := Failure(message); !reflect.DeepEqual(got, want) {
			t.Errorf("%q is %+v", message, got)
		}
	}
}

func TestAnIdleCompaction(t *testing.T) {
	const why = "no neighbouring fragments of similar size are in the same index segments"

	got := Idle("nothing to compact: " + why)

	if got.Code != reason.NotCompactable || got.Line() != why {
		t.Errorf("got %+v", got)
	}
}

func TestNotesAndWarnings(t *testing.T) {
	const longTexts = "body holds long texts, and this index finds only whole values; to search for words: lancemaster index create "
	list := append(Notes([]string{
		"none of the damaged files can be taken from file:///c: they are missing or damaged there too, or of another history of the table",
		"the files of the MemWAL, in _mem_wal, were not checked",
		"only the structure was checked; --read-data also decodes the rows and queries the indexes",
		"1 MB of 9 MB were decoded; Lance has no checksums, so changed bytes that still decode, as in a vector or a blob, cannot be found",
	}), Warnings([]string{longTexts + "TABLE body --type fts --name body_fts", "the index was not tested: it covers no rows"}, true)...)

	for i, want := range []reason.Code{reason.CopyUseless, "", reason.CheckLimits, reason.CheckLimits, reason.LongTexts, ""} {
		if list[i].Code != want || list[i].Line() != list[i].Detail {
			t.Errorf("got %+v, want the code %q and no step", list[i], want)
		}
	}
	if got := For(list[4].Line(), "a b"); got != longTexts+"'a b' body --type fts --name body_fts" {
		t.Errorf("the warning names its table as %q", got)
	}
}
