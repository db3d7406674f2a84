package predicate

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/test/long"
)

func shown(conditions []Condition) string {
	var words []string
	for _, c := range conditions {
		words = append(words, c.Column+":"+string(c.Operator))
	}
	return strings.Join(words, " ")
}

var filters = [][2]string{
	// SQL
	{"", ""},
	{"true", ""},
	{"id = 'it''s AND secret = 1' and id in ('a', \"b\")", "id:equals"},
	{"id = \"secret\" -- and secret = 1", "id:equals"},
	{"`my col` >= -1.5e3 AND meta.`a.b` IS NULL AND meta['src'] = 1", "meta.`a.b`:equals meta.src:equals my col:range"},
	{"n BETWEEN 1 AND 2 AND ok AND 3 < größe", "größe:range n:range ok:equals"},
	{"a = 1 OR lower(b) = 'x'", "a:other b:other"},
	{"c = 1 AND (a = 1 OR (b > 2 AND b < 3))", "a:equals b:range c:equals"},
	{"NOT (a = 1) AND b != 1 AND c IS NOT NULL AND d NOT IN (1) AND e NOT BETWEEN 1 AND 2", "a:other b:other c:other d:other e:other"},
	{`a LIKE 'x%' AND b LIKE '%x%' AND c LIKE '%x' AND d ILIKE 'x%' AND e LIKE 'x\%'`, "a:prefix b:contains c:other d:other e:equals"},
	{"starts_with(a, 'x') AND CONTAINS (b, 'x') AND array_has_any(c, ARRAY['x']) AND contains('x', d)", "a:prefix b:contains c:labels d:other"},
	{"date > date '2020-01-01' AND timestamp < timestamp(3) '2020-01-01' AND t > now() - interval '1' day", "date:range t:range timestamp:range"},
	{"CAST(a AS string) = '1' AND b = CAST('1' AS double precision) AND c = '1'::int AND d::int = 1", "a:other b:equals c:equals d:other"},
	{"a = b AND c + 1 = 2 AND extract(year FROM d) = 1 AND e = X'00'", "a:other b:other c:other d:other e:equals"},
	{"CASE WHEN a = 1 AND b = 1 THEN true ELSE false END AND end = 1", "a:other b:other end:equals"},
	{"mail = 'bob@1 ' AND note = 'Utf8(x'", "mail:equals note:equals"},
	{"name = 'it's a secret'", "name:equals"},
	{"a = 1 AND b IN ('x', 'cut AND secret", "a:equals b:equals"},

	// The logical display
	{`tenant = Utf8("t1") AND n > Int64(5)`, "n:range tenant:equals"},
	{`my col LIKE Utf8("a%") AND get_field(meta, Utf8("src")) = Utf8("x") AND a-b IS TRUE`, "a-b:equals meta.src:equals my col:prefix"},
	{"id = Utf8(\"it's \"), secret\") secret = 1\nAND secret\") AND ok", "id:equals ok:equals"},
	{`array_has_all(tags, List([a, secret = 1)])) AND id IN ([Utf8("a"), Utf8("b")])`, "id:equals tags:labels"},
	{`f >= Float64(2) FieldMetadata { inner: {"k": "1"} } OR f < Float64(-inf) FieldMetadata { inner: {"k": "1"} }`, "f:range"},
	{`t > TimestampMicrosecond(1, Some("UTC")) AND d = Dictionary(Int32, Utf8("a)")) AND NOT ok`, "d:equals ok:other t:range"},
	{`CAST(a AS Timestamp(Microsecond, None)) > Int64(1) AND b = Utf8("cut AND secret`, "a:other b:equals"},

	// The physical display
	{"tenant@0 = t1 AND n@1 > 5", "n:range tenant:equals"},
	{"mail@0 = secret@1 AND note@1 = it's this AND secret = (1", "mail:equals note:equals"},
	{"(id@3 = a OR id@3 = b) AND ok@4 AND (n@5 + 1 = 3 OR f@6 >= 2) AND NOT b@7", "b:other f:other id:equals n:other ok:equals"},
	{`Use get_field(meta@3, src) IN (SET) ([Literal { value: Utf8("x") }]) AND n@5 NOT IN (SET) ([1])`, "meta.src:equals n:other"},
	{"my col@6 LIKE a% AND text@5 LIKE %a% AND (array_has_all(tags@4, [a, b]) OR id@3 IS NULL)", "id:equals my col:prefix tags:labels text:contains"},
	{"CAST(n@5 AS Utf8) = 1 AND ok@4 IS NOT DISTINCT FROM true AND lower(a@1) = (x) AND b@2 = ", "a:other b:equals n:other ok:equals"},
	{"get_field(get_field(m@0, a), b) = :) AND get_field(m@0, c, d) < 1", "m.a.b:equals m.c.d:range"},
}

func TestConditions(t *testing.T) {
	for _, f := range filters {
		got := shown(Conditions(f[0]))
		if got != f[1] {
			t.Errorf("%s\n got %s\nwant %s", f[0], got, f[1])
		}
	}
}

func TestIndexQuery(t *testing.T) {
	for _, c := range [][3]string{
		{"[id = a,secret = b]@id_idx", "id:equals", "id_idx"},
		{"[id = a]@secret, b]@id_idx(BTree)", "id:equals", "id_idx"},
		{"AND(AND(NOT([n IN [1,2]]@n_idx(BTree)),[`my col` LIKE 'a%']@my col_idx(BTree)),[m.s > 3 && m.s <= 9]@s(BTree))",
			"m.s:range my col:prefix n:other", "my col_idx n_idx s"},
		{"AND([array_has_any(tags, List([a]))]@tags_idx,[id IS NULL]@id_idx)", "id:equals tags:labels", "id_idx tags_idx"},
		{"id = a,secret = b", "id:equals", ""},
		{"AND(NOT(n IN [1,2,3]),id IN [a,b, secret = c])", "id:equals n:other", ""},
		{"AND(array_has_all(tags, List([a, b])),id IS NULL)", "id:equals tags:labels", ""},
	} {
		conditions, names := IndexQuery(c[0])
		if shown(conditions) != c[1] || strings.Join(names, " ") != c[2] {
			t.Errorf("%s\n got %s %q\nwant %s %q", c[0], shown(conditions), names, c[1], c[2])
		}
	}
}

func TestNoCutFilterGivesAValueAsAColumn(t *testing.T) {
	for _, f := range filters {
		for end := range len(f[0]) + 1 {
			got := shown(Conditions(f[0][:end]))
			if strings.Contains(got, "secret") {
				t.Errorf("%s gives %s", f[0][:end], got)
			}
		}
	}
}

func TestHugeFiltersTakeLinearTime(t *testing.T) {
	long.Test(t)
	for _, c := range [][2]string{
		{"id IN (", "'a', "}, {"id IN ([", `Utf8("a"), `}, {"id@0 = a", " OR id@0 = a"}, {"", "("}, {"a", ".a"}, {"a", "['a']"},
		{`a = Utf8("`, `")`}, {"AND(id IN [", "a,"}, {"a = Int64(1) AND ", "a "},
	} {
		filter := c[0] + strings.Repeat(c[1], 1<<19/len(c[1]))
		start := time.Now()
		Conditions(filter)
		IndexQuery(filter)
		if took := time.Since(start); took > 20*time.Second {
			t.Errorf("%s%s… took %s", c[0], c[1], took)
		}
	}
}

func FuzzConditions(f *testing.F) {
	for _, filter := range filters {
		f.Add(filter[0])
	}
	f.Fuzz(func(t *testing.T, text string) {
		indexed, _ := IndexQuery(text)
		for _, c := range slices.Concat(Conditions(text), Logical(text), Physical(text), indexed) {
			if c.Column == "" || !slices.Contains(Operators(), c.Operator) {
				t.Errorf("%q gives %v", text, c)
			}
		}
		asValue := shown(Conditions("id = '" + strings.ReplaceAll(text, "'", "''") + "'"))
		if asValue != "id:equals" {
			t.Errorf("the value %q gives %s", text, asValue)
		}
	})
}
