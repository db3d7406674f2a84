package rulefile_test

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding/unicode"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/rulefile"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantRules(t *testing.T, file string, want ...rule.Rule) {
	t.Helper()
	got, err := rulefile.Read([]byte(file))
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%q gives %+v, %v; want %+v", file, got, err, want)
	}
}

func utf16(t *testing.T, text string, order unicode.Endianness, mark unicode.BOMPolicy) string {
	t.Helper()
	encoded, err := unicode.UTF16(order, mark).NewEncoder().String(text)
	ok(t, err)
	return encoded
}

// asSaved returns a text as editors and shells save it.
func asSaved(t *testing.T, text string) []string {
	t.Helper()
	windows := strings.ReplaceAll(text, "\n", "\r\n")
	return []string{
		text, windows, "\ufeff" + windows, utf16(t, windows, unicode.LittleEndian, unicode.UseBOM), utf16(t, text, unicode.BigEndian, unicode.UseBOM),
	}
}

func TestFormsOfAFile(t *testing.T) {
	want := rule.Rule{
		Tables: "local/café", Rows: 100_000, KeepVersions: times.Duration(14 * times.Day),
		Indexes: []rule.Index{{Column: "v", Type: "IVF_PQ", Set: []string{"m=8", "metric=cosine"}}, {Column: "t"}},
	}
	for _, text := range []string{
		"rules:\n  - tables: local/café\n    rows: 100,000\n    keep_versions: 14d\n    indexes:\n      - {column: v, type: IVF_PQ, set: [m=8, metric=cosine]}\n      - {column: t}\n",
		"rules: {Tables: local/café, rows: '100,000', keep-versions: 2 weeks, indexes: [{column: v, type: IvfPq, set: {metric: cosine, m: 8}}, t]}",
		"rules:\n- <<: {rows: 100k, tables: other}\n  tables: local/café\n  keepVersions: P14D\n  indexes:\n  - {column: v, type: ivf-pq, set: 'm=8, metric=cosine'}\n  - t\n---\n",
		"{\n\t\"rules\":\t[{\n\t\t\"tables\":\"local\\/caf\\u00e9\",\n\t\t\"rows\": 1e5,\n" +
			`"keep_versions": "336h", "indexes": [{"column": "v", "type": "IVF_PQ", "set": {"m": 8}, "metric": "cosine"}, "t"]}]` + "\n}\n",
	} {
		for _, file := range asSaved(t, text) {
			wantRules(t, file, want)
		}
	}
	wantRules(t, `{"rules": [{"tables": "a/\ud83d\ude00"}]}`, rule.Rule{Tables: "a/😀"})
	wantRules(t, `rules: {tables: 'a/\ud83d\ude00'}`, rule.Rule{Tables: `a/\ud83d\ude00`})
}

func TestValuesAreTakenLiterally(t *testing.T) {
	want := rule.Rule{Tables: "a/b", Indexes: []rule.Index{{Column: "0100"}, {Column: "no"}, {Column: "2024-01-31"}, {Column: "true", Type: "btree"}}}
	for _, words := range []string{"[0100, no, 2024-01-31, true:btree]", "0100, no, 2024-01-31, true:btree"} {
		wantRules(t, "rules:\n- tables: a/b\n  indexes: "+words, want)
	}
}

// The note beside a folder's tables has comments, and then the rules as the API writes them.
func TestAStoredNoteIsRead(t *testing.T) {
	want := rule.Rule{
		Tables: "a/<b>", RowsShare: 1e-7, Lag: times.Duration(90 * time.Second), Hours: "9:00-5:00", VerifyBytes: 500, Repair: true, Never: []string{"CHECK"},
		Indexes: []rule.Index{{Column: "v", Recall: 1, MaxSize: 2000}, {Column: "w", Recall: 0.125}},
		Learned: []rule.Use{{Column: "v", Limits: []int64{5, 20}}}, UpdatedAt: 1_700_000_000_123, UpdatedBy: "0100",
	}
	text, err := json.MarshalIndent(api.Rules{Rules: []rule.Rule{want}}, "", "  ")
	ok(t, err)
	wantRules(t, "# A heading.\n"+string(text)+"\n", want)
}

func TestAnErrorNamesTheLineAndTheNextStep(t *testing.T) {
	for slip, want := range map[string]string{
		"\t\tlag: 5m":                       "no tabs, check the indentation",
		"\u00a0\u00a0lag: 5m":               "no-break space",
		"  lag\u200b: 5m":                   "invisible character",
		"  indexes: “v”":                    "typographic quotes",
		"  indexes: [column:\u00a0v]":       "no-break space",
		"  lag: **":                         "put the value in quotes",
		"  lag: *canary":                    "put the value in quotes",
		"  lag: {{ canary }}":               "in quotes",
		`  lag: "canary`:                    "close quotes",
		"    lag: 5m":                       "no tabs, check the indentation",
		"  lag: 1M":                         "rules[0].lag: \"1M\" is ambiguous",
		"  lag: [5m]":                       "write a single value",
		"  lags: 5m":                        "did you mean lag?",
		"  verify: 2h":                      "already defined",
		"  indexes: {column: v, v: btree}":  "unknown field",
		"  indexes: {max_size: 500}":        "write 500MB or 500B",
		"  indexes: {set: {m: }}":           "has no value",
		"  indexes: {set: {m: 1,000}}":      "write the number without commas",
		"- {tables: a/c, rows: 100,000}":    "write the number without commas",
		"- {tables: a/c, keepVersions: 0d}": "cannot be 0",
	} {
		for _, file := range asSaved(t, "rules:\n- tables: a/b\n  verify: 1h\n\n"+slip+"\n") {
			_, err := rulefile.Read([]byte(file))
			if err == nil || !strings.Contains(err.Error(), "line 5") || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "canary") {
				t.Errorf("%q: want line 5 and %q in: %v", slip, want, err)
			}
		}
	}
}

func TestFilesThatAreRefused(t *testing.T) {
	const text = "rules:\n- tables: a/b\n"
	bomb := "a: &a [x, x]\n"
	for name := 'b'; name <= 'z'; name++ {
		bomb += strings.NewReplacer("NEW", string(name), "OLD", string(name-1)).Replace("NEW: &NEW [*OLD, *OLD, *OLD]\n")
	}
	for file, want := range map[string]string{
		utf16(t, text, unicode.LittleEndian, unicode.IgnoreBOM): "byte order mark; save it as UTF-8",
		utf16(t, text, unicode.BigEndian, unicode.IgnoreBOM):    "byte order mark; save it as UTF-8",

		"rules:\n- tables: a/caf\xe9\n": "save it as UTF-8",
		"%YAML 1.2\n---\n" + text:       "line 1: remove the %YAML directive",
		"rules:\n- tables:a/b\n":        "line 2: rules[0]: write keys and values",
		"rules:\n":                      `has to begin with "rules:"`,
		"rules:\n- &a {<<: *a}\n":       "line 2: merge-key: cyclic",
		"rules: &a [*a]\n":              "itself",
		bomb:                            "alias",

		"{\"rules\": [\n{\"tables\": \"a/b\"}\n{\"tables\": \"a/c\"}]}": "line 3: did not find expected ','",
	} {
		_, err := rulefile.Read([]byte(file))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60q: want %q in: %v", file, want, err)
		}
	}
}

func TestAFileTakesTheGoalOnAnIndexOrOnItsRule(t *testing.T) {
	for given, same := range map[string]string{
		"indexes: [{column: v, metric: Cosine}]":                 "indexes: [{column: v, set: {metric: Cosine}}]",
		"indexes: [{metric: dot, column: v, set: {m: 8}}]":       "indexes: [{column: v, set: [m=8, metric=dot]}]",
		"metric: cosine, recall: 97%, indexes: [v, 'id:btree']":  "indexes: [{column: v, recall: 0.97, set: metric=cosine}, 'id:btree']",
		"metric: cosine, indexes: [{column: t, type: fts}, v]":   "indexes: [{column: t, type: fts}, {column: v, set: metric=cosine}]",
		"metric: cosine, indexes: [v, {column: w, metric: dot}]": "indexes: [{column: v, set: metric=cosine}, {column: w, set: metric=dot}]",
		"recall: 0.9, indexes: [{column: v, type: ivf-pq}]":      "indexes: [{column: v, type: IVF_PQ, recall: 0.9}]",
		`"verify_bytes": 0`: "",
	} {
		got, err := rulefile.Read([]byte("rules: [{tables: t, " + given + "}]"))
		ok(t, err)
		want, err := rulefile.Read([]byte("rules: [{tables: t, " + same + "}]"))
		ok(t, err)
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s is %+v, want %+v", given, got, want)
		}
	}
}

func TestAFileDropsNoValueSilently(t *testing.T) {
	for given, says := range map[string]string{
		"verify_bytes: 0":                   "never: [verify]",
		"rows: 0":                           "cannot be 0",
		"rows: 0%":                          "cannot be 0",
		"keep_versions: 0d":                 "cannot be 0",
		"indexes: [{column: v, recall: 0}]": "cannot be 0",
		"lag: '0h0m'":                       "cannot be 0",
		"metric: cosine":                    "asks for none",
		"indexes: [{column: v, metric: dot, set: {metric: l2}}]": "given twice",
	} {
		if _, err := rulefile.Read([]byte("rules: [{tables: t, " + given + "}]")); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v", given, err)
		}
	}
}
