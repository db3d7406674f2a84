package cli

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/compat"
)

func TestOldFlagsStayOutOfHelp(t *testing.T) {
	s := newSession(t)
	eachCommand(t, func(cmd *cobra.Command, path []string) {
		_, help, _ := s.lancemaster(t, append(slices.Clone(path), "--help")...)
		_, completions, _ := s.lancemaster(t, slices.Concat([]string{cobra.ShellCompRequestCmd}, path, []string{"--"})...)
		cmd.InheritedFlags() // it merges them into the command's own
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if compat.IsOldFlag(f) && (strings.Contains(help, "    --"+f.Name+" ") || slices.Contains(strings.Fields(completions), "--"+f.Name)) {
				t.Errorf("%s shows --%s", cmd.CommandPath(), f.Name)
			}
		})
	})
}

// A script's first page has today's order, since it needs no --page-token. The script still sees each job once.
func TestOldPagingSeesEachJobOnce(t *testing.T) {
	const jobs = 7
	random := rand.New(rand.NewPCG(1, 2))
	s := newSession(t)
	must := func(line string) string {
		status, out, errs := s.lancemaster(t, words(line)...)
		if status != exit.OK {
			t.Fatalf("%s: %s", line, errs)
		}
		return out
	}
	must("catalog create lake")
	for i := range jobs {
		must(fmt.Sprintf("index drop s3://lake/items.lance x%d --catalog lake --dataset-version 7", i))
	}
	for _, closed := range random.Perm(jobs) {
		must(fmt.Sprint("job cancel ", closed+1))
		for limit := 1; limit <= jobs; limit++ {
			var seen []int
			for page := ""; ; {
				var list api.Jobs
				if err := json.Unmarshal([]byte(must(fmt.Sprintf("job list -o json --limit %d %s", limit, page))), &list); err != nil {
					t.Fatal(err)
				}
				for _, j := range list.Jobs {
					seen = append(seen, int(j.ID))
				}
				if page = "--page-token " + list.Next; list.Next == "" || len(seen) > jobs {
					break
				}
			}
			if slices.Sort(seen); !slices.Equal(seen, []int{1, 2, 3, 4, 5, 6, 7}) {
				t.Fatalf("pages of %d have the jobs %v", limit, seen)
			}
		}
	}
}
