package cli

import (
	"encoding/json"
	"strings"
	"sync"
	"testing"

	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
)

// Two people change one rule at the same time. Neither change is lost.
func TestKeepLosesNoChange(t *testing.T) {
	s := newSession(t)
	for _, args := range [][]string{{"catalog", "create", "lake", "s3://lake/db"}, {"keep", "lake/items"}} {
		if status, _, errs := s.lancemaster(t, args...); status != exit.OK {
			t.Fatal(errs)
		}
	}
	var together sync.WaitGroup
	for _, flag := range []string{"--lag=7m", "--hours=22:00-06:00", "--never=cleanup", "--rows=77"} {
		together.Go(func() {
			if status, _, errs := s.lancemaster(t, "keep", "lake/items", flag); status != exit.OK {
				t.Error(errs)
			}
		})
	}
	together.Wait()
	_, out, _ := s.lancemaster(t, "rule", "list")
	for _, want := range []string{"7m", "22:00-06:00", "never cleanup", "77 unindexed rows"} {
		if !strings.Contains(out, want) {
			t.Errorf("%q was lost:\n%s", want, out)
		}
	}
}

func TestTheAdvisedCommandProtects(t *testing.T) {
	s := newSession(t)
	keep := func(args ...string) (result struct{ Unprotected []flow.Unprotected }, stderr string) {
		t.Helper()
		status, out, stderr := s.lancemaster(t, append(args, "-o", "json")...)
		if status != exit.OK || json.Unmarshal([]byte(out), &result) != nil {
			t.Fatalf("%q: %s%s", args, out, stderr)
		}
		return result, stderr
	}
	keep("catalog", "create", "lake", "REPO/testdata/lance")
	keep("keep", "lake/t*", "--never=check", "--keep-versions=2d", "--hours=03:00-04:00", "--oldest-reader=lance-8.0", "--fresh-handles")
	wide := []string{"keep", "lake/**", "--never=compact", "--keep-versions=30d", "--hours=22:00-06:00 Europe/Berlin", "--oldest-reader=lance-3.0", "--fresh-handles=false"}
	first, stderr := keep(wide...)
	if len(first.Unprotected) != 1 || len(first.Unprotected[0].Protections) != 5 || !strings.Contains(stderr, first.Unprotected[0].Command) {
		t.Fatalf("got %+v and %q", first, stderr)
	}
	keep(words(strings.TrimPrefix(first.Unprotected[0].Command, "lancemaster"))...)
	if again, stderr := keep(wide...); len(again.Unprotected) > 0 || stderr != "" {
		t.Errorf("after the command: %+v and %q", again, stderr)
	}
	if _, out, _ := s.lancemaster(t, "rule", "list"); !strings.Contains(out, "never check, never compact") {
		t.Errorf("the command took a protection away:\n%s", out)
	}
}
