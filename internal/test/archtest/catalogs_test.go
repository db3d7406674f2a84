package archtest

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// asksForREST finds the calls that tell a catalog's kind.
var asksForREST = regexp.MustCompile(`\.(REST|Follows|HasRESTOptions)\(\)`)

// mayAskForREST are the beginnings of the paths that implement REST catalogs.
var mayAskForREST = []string{
	"internal/job/catalog/rest.go", "internal/job/catalog/capabilities.go", "internal/lance/source/namespace/", "internal/cli/local/rest.go",
}

func TestCatalogsAreAskedForCapabilities(t *testing.T) {
	eachFile(t, func(path string, content []byte) {
		exempt := slices.ContainsFunc(mayAskForREST, func(start string) bool { return strings.HasPrefix(path, start) })
		if exempt || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return
		}
		if call := asksForREST.Find(content); call != nil {
			t.Errorf("%s calls %s; ask for a capability of internal/job/catalog/capabilities.go instead", path, call)
		}
	})
}
