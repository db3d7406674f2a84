package web_test

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/test/await"
)

func TestEachCountOfTablesLinksToAsMany(t *testing.T) {
	root := t.TempDir()
	for name, fixture := range map[string]string{"a": "behind.lance", "b": "behind.lance", "c": "typed.lance"} {
		copyTable(t, fixture, root+"/"+name+".lance")
	}
	write(t, root+"/broken.lance/_versions/18446744073709551614.manifest", []byte("this is no manifest of Lance"))
	b := openAt(t, authz.RoleAdmin, root)
	b.see("/", 200, "Nothing is maintained yet", "lancemaster keep &#39;lake/**&#39; --addr 127.0.0.1:")
	b.put(rule.Rule{Tables: "lake/**"})
	b.awaitRead("broken")
	b.master.Pass(2 * time.Hour)
	await.Until(t, time.Minute, "two tables are behind", func() bool { return b.master.Config.Upkeep.Overview().Summary("").Conditions[report.Late] == 2 })

	b.see("/", 200, "<h2>Needs attention</h2>", "<h2>Behind</h2>")
	b.lacks("Nothing is maintained yet")
	counts := regexp.MustCompile(`href="(/tables(?:\?condition=\w+)?)">([A-Za-z ]+)(?:</a></dt><dd[^>]*>|<b>)(\d+)`).FindAllStringSubmatch(b.page, -1)
	if len(counts) != 5 { // two tiles, and three parts of the bar
		t.Fatalf("the counts are %q", counts)
	}
	for _, count := range counts {
		if b.see(count[1], 200); strconv.Itoa(len(b.listed())) != count[3] {
			t.Errorf("%s %s links to %v", count[2], count[3], b.listed())
		}
	}
}

// copyTable copies a fixture. Some are only a manifest, and get stand-ins for their other files.
func copyTable(t *testing.T, fixture, to string) {
	t.Helper()
	err := os.CopyFS(to, os.DirFS("../../testdata/lance/"+fixture))
	for err == nil {
		var loss inspect.Loss
		if loss, err = new(inspect.Reader).Missing(t.Context(), "file://"+to, nil); err == nil && loss.Example == "" {
			return
		}
		file := filepath.Join(to, loss.Example)
		write(t, file, nil)
		err = errors.Join(err, os.Truncate(file, 1<<20))
	}
	t.Fatal(err)
}
