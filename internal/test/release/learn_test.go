//go:build programs

package release

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/test/pylance"
)

const searchByDot = `import lance, sys
lance.dataset(sys.argv[1]).to_table(nearest={"column": "vector", "q": [1.0] * 8, "k": 5, "metric": "dot"})`

// Each command line learns through the other's master, and the result is the same after the upgrade.
func TestProgramsLearn(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ client, master build }{"old master": {today, previous}, "old client": {previous, today}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			table := filepath.Join(dir, "items.lance")
			pylance.Run(t, "-c", appendVectors, table, "100")
			c.master.must(t, nil, "run", dir, c.master.python(t), "--never", "cleanup")
			up := c.master.start(t, nil, "up", dir, c.master.python(t), "--listen", "127.0.0.1:0", "-o", "json")
			env := []string{"LANCEMASTER_ADDR=" + up.ExpectLine(`"address": "(.+?)"`)[1]}

			c.client.must(t, env, "learn", dir, "--yes", "--", os.Getenv("LANCEMASTER_PYTHON"), "-c", searchByDot, table)
			up.Terminate()
			today.must(t, nil, "run", dir, today.python(t))

			var list api.Rules
			today.decode(t, nil, &list, "rule", "list", dir)
			r := rule.Find(list.Rules, "local/items")
			if r == nil || !slices.Equal(r.UseOf("vector").Metrics, []string{"dot"}) || !slices.Equal(r.Never, []string{"CLEANUP"}) {
				t.Fatalf("the rules are %+v", list.Rules)
			}
		})
	}
}
