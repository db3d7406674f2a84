package planner

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/lance"
)

func TestWhatChangesTheMetricOfQueries(t *testing.T) {
	const drop = "drop"
	for _, c := range []struct {
		has          map[string]lance.Metric
		column, asks string // of the index a
		want         string
	}{
		{nil, "vec", "", ""},
		{nil, "vec", "l2", ""},
		{nil, "vec", "Cosine", "will return cosine distances instead of l2"},
		{nil, "bits", "", ""},
		{nil, "id", "cosine", ""},
		{map[string]lance.Metric{"A": "cosine"}, "vec", "", ""},
		{map[string]lance.Metric{"A": "cosine"}, "vec", "cosine", ""},
		{map[string]lance.Metric{"A": "cosine"}, "vec", "dot", "will return dot distances instead of cosine"},
		{map[string]lance.Metric{"A": "cosine"}, "vec", drop, "will return l2 distances instead of cosine"},
		{map[string]lance.Metric{"A": "l2"}, "vec", drop, ""},
		{map[string]lance.Metric{"A": ""}, "vec", "dot", ""},
		{map[string]lance.Metric{"b": "cosine"}, "vec", "", "will return cosine or l2 distances instead of cosine"},
		{map[string]lance.Metric{"A": "cosine", "b": "cosine"}, "vec", drop, ""},
	} {
		d := &lance.Dataset{Fields: []lance.Field{
			{ID: 0, ParentID: -1, Name: "id", LogicalType: "int64"},
			{ID: 1, ParentID: -1, Name: "vec", LogicalType: "fixed_size_list:float:8"},
			{ID: 2, ParentID: -1, Name: "bits", LogicalType: "fixed_size_list:uint8:8"},
		}}
		for name, metric := range c.has {
			d.Indexes = append(d.Indexes, lance.Index{Name: name, Type: indextype.IVFSQ, Metric: metric, FieldIDs: []int32{1}})
		}
		notices := BuildChangesMetric(d, "a", c.column, MetricChoice{Metric: c.asks})
		if c.asks == drop {
			notices = DropChangesMetric(d, "a")
		}
		got := strings.Join(notices.Lines(reason.Warning), "")
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestANamedMetricEarnsOneNoteAtMost(t *testing.T) {
	table := func(columns ...string) *lance.Dataset {
		d := &lance.Dataset{Fields: []lance.Field{{ParentID: -1, Name: "vector", LogicalType: "fixed_size_list:float:8"}}}
		for i, name := range columns {
			d.Fields = append(d.Fields, lance.Field{ID: int32(i + 1), ParentID: -1, Name: name, LogicalType: "string"})
		}
		return d
	}
	for _, source := range []indextype.MetricSource{indextype.MetricOfRequest, indextype.MetricOfRule} {
		named := MetricChoice{"cosine", source}

		unknown := BuildChangesMetric(table("id"), "a", "vector", named)
		sendsCosine := BuildChangesMetric(table("id", "text", "docSource", "docAuthor"), "a", "vector", named)

		if len(unknown) != 1 || unknown[0].Severity != reason.Note || len(sendsCosine) > 0 {
			t.Errorf("by %s: an unknown application gets %v, and one that sends cosine %v", source, unknown, sendsCosine)
		}
	}
}
