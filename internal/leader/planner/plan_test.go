package planner

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/RoaringBitmap/roaring/v2"
	"pgregory.net/rapid"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/state/journal"
)

// What the leader's loop does with plans over days is tested in package upkeep.

func drawManifest(t *rapid.T, now time.Time) *lance.Dataset {
	d := &lance.Dataset{Version: rapid.Int64Range(1, 9).Draw(t, "version"), Timestamp: now.Add(-time.Hour), Fields: []lance.Field{
		{ID: 0, ParentID: -1, Name: "id", LogicalType: "int64"}, {ID: 1, ParentID: -1, Name: "vec", LogicalType: "fixed_size_list:float:32"},
	}}
	rows := rapid.SampledFrom([]int64{1, 100, 5000}).Draw(t, "rows")
	for id := range rapid.SampledFrom([]uint32{0, 1, 5, 60}).Draw(t, "fragments") {
		d.Fragments, d.Rows = append(d.Fragments, lance.Fragment{ID: id, Rows: rows, Bytes: 100 * rows}), d.Rows+rows
	}
	for _, name := range rapid.SliceOfDistinct(rapid.SampledFrom([]string{"id_idx", "vec_idx", "mine"}), rapid.ID).Draw(t, "indexes") {
		x := lance.Index{Name: name, Type: indextype.BTree, FieldIDs: []int32{0}, Covers: roaring.New(), Bytes: 1e6}
		x.Covers.AddRange(0, rapid.SampledFrom([]uint64{0, 1, 4, 60}).Draw(t, "covers"))
		var set []string
		if name != "id_idx" {
			x.Type, x.FieldIDs, x.Metric = indextype.IVFPQ, []int32{1}, rapid.SampledFrom([]lance.Metric{lance.L2, lance.Cosine}).Draw(t, "metric")
			set = []string{"metric=" + string(x.Metric)}
		}
		d.Indexes = append(d.Indexes, x)
		d.Define(name, lance.Definition{Type: x.Type, Set: set})
	}
	return d
}

func drawEnd(t *rapid.T, c Task, now time.Time) *job.Record {
	r := &job.Record{
		Creator: job.ActorSystem, CreatedAt: times.MillisOf(now), Target: job.Target{IndexName: c.Index}, Spec: job.Spec{Mutation: c.Mutation},
		Dispatch: job.Dispatch{StartedAt: times.MillisOf(now)}, State: rapid.SampledFrom([]job.State{job.StateCommitted, job.StateNotCommitted}).Draw(t, "end"),
		Result: &job.Result{At: times.MillisOf(now), Work: job.Work{Amount: c.Rows}, Figures: job.Figures{{Name: job.FigureBytesWritten, Value: 1e6}}},
	}
	if c.build != nil {
		r.Spec.Column = c.build.Column
	}
	return r
}

// Whatever happens to a table, a plan changes none of its input, keeps to the rule, and settles after one transition.
func TestPlansArePureAndSettle(t *testing.T) {
	settings := job.NewLive().Settings()
	rapid.Check(t, func(t *rapid.T) {
		in := Input{Settings: settings, Now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), Rule: &rule.Rule{
			Tables: "lake/t", Hours: rapid.SampledFrom([]string{"", "22:00-06:00"}).Draw(t, "hours"),
			Never:        rapid.SliceOfN(rapid.SampledFrom([]string{"OPTIMIZE", "REPLACE", "COMPACT", "CLEANUP"}), 0, 2).Draw(t, "never"),
			KeepVersions: rapid.SampledFrom([]times.Duration{0, rule.UsualRetention, times.Forever}).Draw(t, "retention"),
		}}
		in.Rule.AskFor(rapid.SliceOfDistinct(rapid.SampledFrom([]string{"id", "vec", "none"}), rapid.ID).Draw(t, "asked"))
		for range 8 {
			in.Now = in.Now.Add(rapid.SampledFrom([]time.Duration{time.Minute, 7 * time.Hour, 200 * time.Hour}).Draw(t, "pause"))
			in.Manifest = drawManifest(t, in.Now)
			before := fmt.Sprintf("%+v %+v", in.Status, in.Rule)
			plan := For(in)
			for _, c := range plan.Tasks {
				if rule.NeedsRetention(c.Mutation) && in.Rule.KeepVersions == 0 || c.Mutation == mutation.Cleanup && in.Rule.KeepVersions == times.Forever {
					t.Fatalf("nobody has asked to %s", c.Text)
				}
			}
			if after := fmt.Sprintf("%+v %+v", in.Status, in.Rule); after != before {
				t.Fatalf("the input was %s, and is %s", before, after)
			}
			if _, err := journal.EncodeRecord(&job.TableRecord{Status: plan.Status}); err != nil {
				t.Fatal(err)
			}
			in.Status = plan.Status
			if again := For(in); again.Transition || !reflect.DeepEqual(again.Tasks, plan.Tasks) {
				t.Fatalf("after %+v with %+v comes %+v with %+v", plan.Status, plan.Tasks, again.Status, again.Tasks)
			}
			due := Candidates(plan.Tasks, in.Now)
			if i := slices.IndexFunc(due, func(c Task) bool {
				return c.Reason == "" || !in.Rule.Allows(c.Mutation) || in.Rule.Opens(in.Now).After(in.Now)
			}); i >= 0 {
				t.Fatalf("%+v is due", due[i])
			}
			if len(due) > 0 {
				in.Status = in.Status.After(drawEnd(t, due[0], in.Now), job.CurrentLevel, settings.UpkeepInterval)
			}
		}
	})
}

func TestQuickBuildsComeFirst(t *testing.T) {
	now := time.Unix(1e9, 0)
	d := &lance.Dataset{Version: 1, Timestamp: now, Rows: 50_000, Fragments: []lance.Fragment{{Rows: 50_000, Bytes: 1e7}}, Fields: []lance.Field{
		{ID: 0, ParentID: -1, Name: "vec", LogicalType: "fixed_size_list:float:32"}, {ID: 1, ParentID: -1, Name: "text", LogicalType: "string"},
		{ID: 2, ParentID: -1, Name: "id", LogicalType: "int64"}, {ID: 3, ParentID: -1, Name: "day", LogicalType: "int64"},
	}}
	r := &rule.Rule{Tables: "lake/t", Indexes: []rule.Index{{Column: "vec"}, {Column: "text", Type: indextype.Inverted}, {Column: "id"}, {Column: "day"}}}

	plan := For(Input{Rule: r, Manifest: d, Settings: job.NewLive().Settings(), Now: now})

	var order []string
	for _, c := range Candidates(plan.Tasks, now) {
		if c.Mutation.Builds() {
			order = append(order, c.Column)
		}
	}
	if !slices.Equal(order, []string{"id", "day", "text", "vec"}) {
		t.Errorf("the builds are %q", order)
	}
}
