package cli

import (
	"reflect"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api/rulefile"
)

func TestAFileTakesTheGoalOnAnIndexOrOnItsRule(t *testing.T) {
	for given, same := range map[string]string{
		"indexes: [{column: v, metric: Cosine}]":                 "indexes: [{column: v, set: {metric: Cosine}}]",
		"indexes: [{metric: dot, column: v, set: {m: 8}}]":       "indexes: [{column: v, set: [m=8, metric=dot]}]",
		"metric: cosine, recall: 97%, indexes: [v, 'id:btree']":  "indexes: [{column: v, recall: 0.97, set: metric=cosine}, 'id:btree']",
		"metric: cosine, indexes: [{column: t, type: fts}, v]":   "indexes: [{column: t, type: fts}, {column: v, set: metric=cosine}]",
		"metric: cosine, indexes: [v, {column: w, metric: dot}]": "indexes: [{column: v, set: metric=cosine}, {column: w, set: metric=dot}]",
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
		"indexes: [{column: v, metric: dot, set: {metric: l2}}]": "stands twice",
	} {
		if _, err := rulefile.Read([]byte("rules: [{tables: t, " + given + "}]")); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v", given, err)
		}
	}
}
