package archtest

import (
	"slices"
	"testing"

	_ "github.com/lancemaster/lancemaster/internal/test/hermetic"
)

// inheriting are the packages through which the caller's signals, proxies, credentials and umask reach a test.
var inheriting = []string{"os/exec", "os/signal", "net/http", "net/http/httptest", "io/fs"}

func TestTestsThatReachOutsideAreHermetic(t *testing.T) {
	all := packages(t)
	providers := []string{module + "/internal/test/hermetic"}
	for _, p := range all {
		if slices.Contains(p.Deps, providers[0]) {
			providers = append(providers, p.ImportPath)
		}
	}
	for _, p := range all {
		imports := []string{p.ImportPath}
		for _, s := range p.sources(t) {
			imports = append(imports, s.imports...)
		}
		uses := func(path string) bool { return slices.Contains(imports, path) }
		hasTests := len(p.TestGoFiles)+len(p.XTestGoFiles) > 0
		if hasTests && slices.ContainsFunc(inheriting, uses) && !slices.ContainsFunc(providers, uses) {
			t.Errorf("the tests of %s depend on how they are started; import _ %q in one of them", p.rel, providers[0])
		}
	}
}
