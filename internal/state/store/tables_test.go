package store

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

func TestRulesAndTableRecords(t *testing.T) {
	w := &writer{s: open(t)}
	first, second := &rule.Rule{Tables: "lake/**", Rows: 1}, &rule.Rule{Tables: "lake/**", Rows: 2}
	stored := &job.TableRecord{Store: "s3", Locator: "s3://lake/a.lance", Lost: 2}
	key := job.TableKey{Store: "s3", Locator: stored.Locator}
	w.write(t,
		job.Change{Rules: []job.RuleChange{{Tables: "lake/**", New: first, At: 1, Actor: "ann"}, {Tables: "lake/b", New: &rule.Rule{Tables: "lake/b"}, At: 1, Actor: "ann"}}},
		job.Change{Rules: []job.RuleChange{{Tables: "lake/**", Old: first, New: second, At: 2, Actor: "ben"}}, Tables: []job.TableChange{{Table: key, New: &job.TableRecord{Store: "s3", Locator: stored.Locator}}, {Table: job.TableKey{Store: "s3", Locator: "s3://lake/b.lance"}, New: stored}}},
		job.Change{Rules: []job.RuleChange{{Tables: "lake/b", Old: &rule.Rule{Tables: "lake/b"}, At: 3, Actor: "ben"}}, Tables: []job.TableChange{{Table: key, New: stored}, {Table: job.TableKey{Store: "s3", Locator: "s3://lake/b.lance"}}}},
	)
	if rules := read(t, w.s, (*Reader).Rules); len(rules) != 1 || rules[0].Rows != 2 {
		t.Errorf("the rules are %+v", rules)
	}
	history := read(t, w.s, func(r *Reader) ([]Entry[job.RuleChange], error) { return r.RulesHistory("lake/**", 9) })
	if len(history) != 2 || history[0].Index != 2 || history[0].Change.Old.Rows != 1 || history[1].Change.Old != nil {
		t.Errorf("the history is %+v", history)
	}
	for locator, want := range map[string]*job.TableRecord{stored.Locator: stored, "s3://lake/b.lance": nil} {
		got := read(t, w.s, func(r *Reader) (*job.TableRecord, error) {
			return r.TableRecord(job.TableKey{Store: "s3", Locator: locator})
		})
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v", locator, got)
		}
	}
	check(t, w.s)
}

func TestASearchForTablesWithJobsEndsWithItsContextThoughItFindsNone(t *testing.T) {
	w := &writer{s: open(t)}
	key := job.TableKey{Store: "s3", Locator: "s3://lake/a.lance"}
	w.write(t, job.Change{Tables: []job.TableChange{{Table: key, New: &job.TableRecord{Store: key.Store, Locator: key.Locator}}}})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	err := w.s.Read(func(r *Reader) error { return r.EachTableWithJobs(ctx, func(*job.TableRecord) error { return nil }) })
	if !errors.Is(err, context.Canceled) {
		t.Errorf("it has ended with %v", err)
	}
}

func TestTablesWithJobsAreFoundBeforeAndAfterTheirIndexBegins(t *testing.T) {
	w := &writer{s: open(t)}
	put := func(name string, days int) job.Change {
		key := job.TableKey{Store: "s3", Locator: name}
		return job.Change{Tables: []job.TableChange{{Table: key, New: &job.TableRecord{Store: key.Store, Locator: name, Days: make([]job.MaintenanceDay, days)}}}}
	}
	expect := func(indexed int, want ...string) {
		t.Helper()
		check(t, w.s)
		var found []string
		keys := read(t, w.s, func(r *Reader) (keys int, _ error) {
			for range r.bucket(bucketTablesWithJobs).all() {
				keys++
			}
			return keys, r.EachTableWithJobs(t.Context(), func(stored *job.TableRecord) error {
				found = append(found, stored.Locator)
				return nil
			})
		})
		if keys != indexed || !slices.Equal(found, want) {
			t.Errorf("it finds %v, with %d keys in the index", found, keys)
		}
	}

	w.write(t, job.Change{Cluster: &job.Cluster{Level: inventory.Level - 1}}, put("a", 1), put("b", 0), put("c", 2))
	expect(0, "a", "c")

	w.write(t, put("d", 1), job.Change{Cluster: &job.Cluster{Level: inventory.Level}}, put("e", 1))
	expect(4, "a", "c", "d", "e")

	w.write(t, put("a", 0), put("b", 1), job.Change{Tables: []job.TableChange{{Table: job.TableKey{Store: "s3", Locator: "c"}}}})
	expect(3, "b", "d", "e")
}
