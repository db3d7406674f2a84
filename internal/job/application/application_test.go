package application_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/application"
)

func recognize(paths ...string) application.Application {
	top := map[string]bool{}
	for _, path := range paths {
		name, _, _ := strings.Cut(path, ".")
		top[name] = true
	}
	return application.Recognize(len(top), func(path string) bool { return top[path] || slices.Contains(paths, path) })
}

// An entry that an earlier one hides would never count.
func TestEachApplicationIsRecognizedByItsColumns(t *testing.T) {
	for _, a := range application.All() {
		if got := recognize(a.Columns...); got.Source != a.Source || !slices.Equal(got.Columns, a.Columns) {
			t.Errorf("the table of %s with %v is taken for one of %s", a.Name, a.Columns, got.Name)
		}
		if got := recognize(append(slices.Clone(a.Columns), "more")...); !a.Only && got.Name != a.Name {
			t.Errorf("with one more column, the table of %s is taken for one of %q", a.Name, got.Name)
		}
		if !slices.Contains([]string{application.NoMetric, application.UnknownMetric, "l2", "cosine", "dot"}, a.Metric) || a.Handles != "open" && !a.FreshHandles() ||
			a.Source == "" || a.Vector == "" {
			t.Errorf("a fact is missing or misspelled: %+v", a)
		}
	}
}

func TestCommonColumnsAreNoApplication(t *testing.T) {
	for _, columns := range []string{"id vector", "id vector text", "id vector text metadata", "id vector payload title", "id text vector category timestamp"} {
		if a := recognize(strings.Fields(columns)...); a.Name != "" {
			t.Errorf("a table with %s is taken for one of %s", columns, a.Name)
		}
	}
}
