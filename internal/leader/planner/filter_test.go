package planner

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/lance"
)

func TestWhichColumnsFilter(t *testing.T) {
	d := &lance.Dataset{Fields: []lance.Field{
		{ID: 0, ParentID: -1, Name: "Tenant", LogicalType: "string"},
		{ID: 1, ParentID: -1, Name: "vec", LogicalType: "fixed_size_list:float:8"},
		{ID: 2, ParentID: -1, Name: "tags", LogicalType: "list"},
		{ID: 3, ParentID: 2, Name: "item", LogicalType: "string"},
		{ID: 4, ParentID: -1, Name: "meta", LogicalType: "struct"},
		{ID: 5, ParentID: 4, Name: "public", LogicalType: "bool"},
		{ID: 6, ParentID: -1, Name: "kind", LogicalType: "dict:string:int32:false"},
	}}
	for asked, want := range map[string]string{"tenant": "Tenant", "tags": "tags", "meta.public": "meta.public", "kind": "kind", "vec": "", "meta": "", "no": ""} {
		got, refusal := FilterColumn(d, asked)
		if got != want || want == "" && strings.ReplaceAll(refusal.Next, `"`, "") != "choose one of Tenant, tags, meta.public, kind" {
			t.Errorf("%s: got %q, %v", asked, got, refusal)
		}
	}
}
