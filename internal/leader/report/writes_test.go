package report

import (
	"reflect"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/predicate"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
)

func TestOnlyWritesThatNothingServesAreNamed(t *testing.T) {
	by := func(column string, operator predicate.Operator, indexed bool) inspect.DeleteCondition {
		return inspect.DeleteCondition{Condition: predicate.Condition{Column: column, Operator: operator}, Indexed: indexed}
	}
	writes := inspect.Writes{Upserts: 1, Conditions: []inspect.DeleteCondition{
		by("path", predicate.Equals, false), by("path", predicate.Prefix, false), by("at", predicate.Range, true), by("text", predicate.Other, false),
	}}
	learned := &rule.Rule{Learned: []rule.Use{{Column: "id", Key: true}, {Column: "path", Operators: []predicate.Operator{predicate.Equals}}}}

	got, _ := Scanning("t", 30_000, writes, nil)
	_, stillFound := Scanning("t", 30_000, writes, learned)

	if want := (ScanningWrites{Table: "t", Rows: 30_000, DeleteBy: []string{"path"}, Upserts: true}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
	if stillFound {
		t.Error("they are named although the rule has learned them")
	}
}
