//go:build real

package real

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// `make browser` runs this.
func TestBrowser(t *testing.T) {
	if os.Getenv("LANCEMASTER_AXE") == "" {
		t.Skip("make browser runs this")
	}
	t.Run("failover", browseDuringFailover)
	t.Run("tls", browseUnderTLS)
	t.Run("names", browseLongNames)
	t.Run("trouble", browseForTrouble)
	t.Run("gain", browseForTheGain)
}

// unfold opens the form that creates an index.
var unfold = chromedp.Evaluate[chromedp.Void]("document.getElementById('create').open = true; undefined")

// Somebody makes a rule, builds an index and follows it while the leader is lost, and cancels and retries another.
func browseDuringFailover(t *testing.T) {
	c := newCluster(t)
	c.lanceEnv = c.s3.Env()
	for name, rows := range map[string]string{"products": "200000", "users": "3000", "documents": "20000", "shop/orders": "5000"} {
		c.address = c.s3.Bucket + "/db/" + name + ".lance"
		c.lance("make", rows)
		if name == "users" {
			c.lance("append", "60")
		}
	}
	b := openTab(t, c.follower())
	b.do(chromedp.Navigate(b.at))
	b.says("shop/orders") // also without a rule
	b.submit("/do/keep", "indexes", "id")
	b.says("create index id_idx on id")
	b.click(`.preview [value=save]`)
	b.says("of 4 tables under a rule")

	c.pause()
	b.do(chromedp.Navigate(b.at+"/tables/lake/products"), unfold)
	b.submit("/do/create", "column", "vec")
	b.do(chromedp.WaitVisible("ol.line"))
	c.killLeaderWith(1)
	b.says("committed")
	b.says("by this job's own transaction")

	c.pause() // so that the next job can be cancelled in time
	b.do(chromedp.Navigate(b.at+"/tables/lake/products"), unfold)
	b.submit("/do/create", "column", "text")
	b.submit("/do/cancel", "", "")
	b.says("no worker ever had the job")
	b.submit("/do/retry", "", "")
	b.says("a retry of job")
	b.submit("/do/cancel", "", "")
	b.says("no worker ever had the job")
	c.resume()

	// New rows are in no index for a while, once there is one.
	b.do(chromedp.Navigate(b.at+"/tables/lake/documents"), chromedp.WaitReady("#drop-id_idx"))
	c.address = c.s3.Bucket + "/db/documents.lance"
	c.lance("append", "1")
	b.says("index 100 new rows")

	b.looks(map[string]string{"workers": "/workers", "cluster": "/cluster", "login": "/login", "catalog": "/catalogs/lake", "problem": "/jobs/99999"})
}

// Among 300 tables with long names somebody finds the damaged ones, checks an index and changes a rule.
func browseForTrouble(t *testing.T) {
	folder, err := os.MkdirTemp("", "lake") //nolint:usetesting // its name is in the pictures of the manual
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(folder) })
	c := &cluster{table: &table{t: t, folder: folder}}
	script := func(args ...string) {
		t.Helper()
		if r := programs.Run(t, nil, python, append([]string{absolute(t, "browser.py")}, args...)...); r.Code != 0 {
			t.Fatal(r)
		}
	}
	script("lake", c.folder)
	c.up()
	b := openTab(t, "http://"+c.env[0][len("LANCEMASTER_ADDR="):])
	b.looks(map[string]string{"first": "/"})
	c.run("keep", "local/teams/**", "--hours", "22:00-06:00", "--never", "compact", "--keep-versions", "30d")
	c.run("keep", "local/shop/*", "--index", "vector", "--max-size", "30%", "--unfiltered") // an exact index has no curve

	b.open("/")
	b.says("is damaged")
	b.says("Our query without it")
	b.holds(`document.querySelector("[action='/do/retry']") === null`)
	listed := programs.Run(t, c.env, programs.Path(t, "lancemaster"), "job", "list", "--state", "failed", "--table", "local/shop/reviews", "-o", "json")
	failed := fmt.Sprint(decoded[api.Jobs](t, listed.Stdout).Jobs[0].ID)
	c.run("job", "retry", failed)
	b.open("/jobs/" + failed)
	b.says("NOT_COMMITTED: the table is as it was")
	b.says("Superseded")
	b.open("/jobs")
	b.submit("/jobs", "search", "REVIEW")
	b.says("2 times")

	b.open("/tables")
	b.submit("/tables", "search", "fraud")
	b.says("1 to 50 of 60")
	b.click(`th a[href*="sort=size"]`)
	b.holds(`document.querySelector("[aria-sort=descending]").innerText.includes("Size")`)
	b.click(`[rel=next]`)
	b.says("51 to 60 of 60")

	for _, rows := range []string{"2500", "1500"} {
		script("grow", filepath.Join(c.folder, "shop/products.lance"), rows)
		b.open("/tables/local/shop/products")
		b.says("index " + rows + " new rows")
		if rows == "2500" {
			c.run("table", "optimize", "local/shop/products", "--wait")
		}
	}
	b.submit("/do/check", "", "")
	b.says("Search quality of vector_idx") // after a refresh, which has drawn the charts again
	b.holds(`document.querySelectorAll(".plot canvas").length === 4 && drawn.size === 4`)
	b.point(".charts .u-over")
	b.holds(`document.querySelector(".tip:not([hidden])").innerText.includes("vector_idx: 0.9")`)

	b.open("/rules")
	b.click(`[aria-label="Edit the rule for local/teams/**"]`)
	b.submit("/do/keep", "keep_versions", "1 week")
	b.says("A protection is lost: versions kept for 30 days")
	b.lookAt("preview")
	b.click(`.preview [value=save]`)
	b.says("Recent changes")
	b.says("7 days")

	b.looks(map[string]string{
		"home": "/", "tables": "/tables", "table": "/tables/local/shop/products", "unreadable": "/tables/local/shop/returns", "jobs": "/jobs",
		"job": "/jobs/3", "rules": "/rules", "rule": "/rules/edit?tables=local/shop/*",
	})
	repairAfterCrash(b, folder)
}

// Somebody verifies a table whose newest manifest is empty, repairs it, and takes that back.
func repairAfterCrash(b *tab, folder string) {
	const tick = `document.querySelector("[name=confirmed]").checked = true`
	second := filepath.Join(folder, "scratch/experiment.lance/_versions/18446744073709551613.manifest")
	crashed := time.Now().Add(-time.Hour) // a new file may still be written
	if err := errors.Join(os.WriteFile(second, nil, 0o644), os.Chtimes(second, crashed, crashed)); err != nil {
		b.t.Fatal(err)
	}
	b.open("/tables/local/scratch/experiment")
	b.submit("/do/verify", "", "")
	b.says("I accept this plan")
	b.lookAt("verified")
	b.holds(tick)
	b.submit("/do/repair", "", "")
	b.says("Bring the damage back")
	b.lookAt("repaired")
	b.holds(tick)
	b.submit("/do/undo", "", "")
	b.says("has its damage again")
}

func absolute(t *testing.T, path string) string {
	t.Helper()
	path, err := filepath.Abs(path)
	if err != nil {
		t.Fatal(err)
	}
	return path
}
