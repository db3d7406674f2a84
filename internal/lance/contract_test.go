package lance_test

import (
	"encoding/json"
	"testing"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/lancetest"
)

// The contract is compared byte by byte on the other side.
func TestSchemaContract(t *testing.T) {
	d := openFixture(t, "typed.lance")
	for name, want := range map[string]string{
		"vec":         `{"scv":1,"flds":[{"fid":9,"nn":"vec","nt":"fixed_size_list","nul":false,"fsd":8,"vet":"float32","ven":true}]}`,
		"vec16":       `{"scv":1,"flds":[{"fid":10,"nn":"vec16","nt":"fixed_size_list","nul":false,"fsd":8,"vet":"float16","ven":true}]}`,
		"id":          `{"scv":1,"flds":[{"fid":0,"nn":"id","nt":"int64","nul":false}]}`,
		"entityId":    `{"scv":1,"flds":[{"fid":1,"nn":"entityid","nt":"int64","nul":false}]}`,
		"title":       `{"scv":1,"flds":[{"fid":2,"nn":"title","nt":"utf8","nul":false}]}`,
		"flag":        `{"scv":1,"flds":[{"fid":3,"nn":"flag","nt":"bool","nul":false}]}`,
		"day":         `{"scv":1,"flds":[{"fid":4,"nn":"day","nt":"date<day>","nul":false}]}`,
		"ts":          `{"scv":1,"flds":[{"fid":5,"nn":"ts","nt":"timestamp<us,tz=\"UTC\">","nul":false}]}`,
		"ts_naive":    `{"scv":1,"flds":[{"fid":6,"nn":"ts_naive","nt":"timestamp<ms,tz=\"\">","nul":false}]}`,
		"score":       `{"scv":1,"flds":[{"fid":7,"nn":"score","nt":"float64","nul":false}]}`,
		"price":       `{"scv":1,"flds":[{"fid":8,"nn":"price","nt":"decimal<128>(10,2)","nul":false}]}`,
		"meta.userId": `{"scv":1,"flds":[{"fid":13,"nn":"meta.userid","nt":"int32","nul":false}]}`,
		"note":        `{"scv":1,"flds":[{"fid":11,"nn":"note","nt":"utf8","nul":true}]}`,
	} {
		f, err := d.Column(name)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := lance.SchemaContract(f); err != nil || got.JSON() != want {
			t.Errorf("%s: got %s, %v\nwant %s", name, got.JSON(), err, want)
		}
	}
}

func TestSchemaContractOfLists(t *testing.T) {
	d := openFixture(t, "nested.lance")
	tags, err := d.Column("tags")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := lance.SchemaContract(tags); err != nil || got.Fields[0].Type != "list<utf8>" {
		t.Errorf("got %s, %v", got.JSON(), err)
	}
	structs, err := d.Column("items")
	if err != nil {
		t.Fatal(err)
	}
	_, err = lance.SchemaContract(structs)
	lancetest.WantCode(t, err, lance.ColumnUnsupported, "name a column")
}

func TestSchemaContractEscapes(t *testing.T) {
	for _, c := range []struct{ name, logicalType, nn, nt string }{
		{`A"B\C`, "int8", `a"b\c`, "int8"},
		{"a<b>&c", "int8", "a<b>&c", "int8"},
		{"\x00\n\t\u2028", "int8", "\x00\n\t\u2028", "int8"},
		{"ΌΔΟΣ", "int8", "όδος", "int8"}, // the last sigma has a form of its own
		{"İ", "int8", "i̇", "int8"},
		{"", "int8", "", "int8"},
		{"t", `timestamp:us:Weird/"Zone\`, "t", `timestamp<us,tz="Weird/"Zone\">`},
		{"t", "timestamp:us:+05:30", "t", `timestamp<us,tz="+05:30">`},
	} {
		got, err := lance.SchemaContract(lance.Column{Field: lancetest.Top(7, c.name, c.logicalType), Path: c.name})
		if err != nil {
			t.Errorf("%q: %v", c.name, err)
			continue
		}
		var back lance.Contract
		if err := json.Unmarshal([]byte(got.JSON()), &back); err != nil {
			t.Errorf("%q: %s: %v", c.name, got.JSON(), err)
			continue
		}
		if f := back.Fields[0]; f.Name != c.nn || f.Type != c.nt || *f.ID != 7 {
			t.Errorf("%q: reads back as %+v, want %q, %q", c.name, f, c.nn, c.nt)
		}
	}
	if got, _ := lance.SchemaContract(lance.Column{Field: lancetest.Top(1, "a", "date64:ms"), Path: "a<b>&c"}); got.JSON() != `{"scv":1,"flds":[{"fid":1,"nn":"a<b>&c","nt":"date<ms>","nul":false}]}` {
		t.Errorf("marks of HTML were escaped: %s", got.JSON())
	}
}

func TestSchemaContractRefuses(t *testing.T) {
	for _, c := range []struct {
		field lance.Field
		says  string
	}{
		{lancetest.Top(1, "meta", "struct"), "name one of its fields"},
		{lancetest.Top(1, "pairs", "map"), "name a column"},
		{lancetest.Top(1, "tags", "list"), "name a column"}, // of something unknown
		{lancetest.Top(1, "a\xff", "int8"), "name a column"},
		{lancetest.Top(1, "ts", "timestamp:us:\xff"), "name a column"},
	} {
		got, err := lance.SchemaContract(lance.Column{Field: c.field, Path: c.field.Name})
		lancetest.WantCode(t, err, lance.ColumnUnsupported, c.says)
		if len(got.Fields) != 0 {
			t.Errorf("%+v: an error and %s", c.field, got.JSON())
		}
	}
}
