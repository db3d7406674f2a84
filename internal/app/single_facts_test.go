package app

import (
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
)

// After a move to the parent folder, one table stands where the other one was.
func TestVanishedIndexesAreRememberedAcrossAMove(t *testing.T) {
	t.Parallel()
	twice := job.SafetyFacts{Creations: []job.Creation{{Key: "idx", At: 2, Previous: 1}}}
	known := []*job.TableRecord{
		{Store: "file", Locator: "file:///p/x/t.lance", Facts: twice},
		{Store: "file", Locator: "file:///p/x/x/t.lance", Facts: twice},
	}
	copies, removals := moveFacts(known, "file:///p/x", "file:///p")
	if len(copies) != 2 || len(removals) != 1 {
		t.Fatalf("copies %+v, removals %+v", copies, removals)
	}
	if note, _ := copies[0].(job.NoteTable); note.Locator != "file:///p/t.lance" || !(job.SafetyFacts{Creations: note.Creations}).CreatedTwice("idx", 0) {
		t.Errorf("the first table arrives as %+v", note)
	}
	if note, _ := removals[0].(job.NoteTable); note.Locator != known[1].Locator {
		t.Errorf("it forgets %+v", note)
	}
}
