package local

import (
	"slices"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// After a run no master is left that could take a keep.
func TestAChangeOfARuleIsOfferedAsARun(t *testing.T) {
	t.Parallel()
	s := &Session{Folder: "/tables"}
	for _, flag := range []string{"--index", "--metric", "--never"} {
		got := s.ByPath(remedy.Lancemaster("keep", "local/t", flag, "x"), "local/t", "")
		if want := remedy.Lancemaster("run", "/tables", "--tables", "local/t", flag, "x"); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}
