//go:build real

package real

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// tab is a page in Chromium.
type tab struct {
	t   *testing.T
	ctx context.Context
	at  string // URL of a master
	axe string // the source of axe-core
}

// unfold opens the form that creates an index.
var unfold = chromedp.Evaluate[chromedp.Void]("document.getElementById('create').open = true; undefined")

func openTab(t *testing.T, master string) *tab {
	t.Helper()
	source, err := os.ReadFile(os.Getenv("LANCEMASTER_AXE"))
	if err != nil {
		t.Fatal(err)
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.WSURLReadTimeout(patience))
	if os.Geteuid() == 0 { // Chromium has no sandbox for root
		options = append(options, chromedp.NoSandbox)
	}
	ctx, end := chromedp.NewExecAllocator(t.Context(), options...)
	t.Cleanup(end)
	ctx, end = chromedp.NewContext(ctx)
	t.Cleanup(end)
	if err := chromedp.Do(ctx); err != nil { // starts Chromium, which would end with a step's own context
		t.Fatal(err)
	}
	return &tab{t, ctx, master, string(source)}
}

func (b *tab) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	ctx, end := context.WithTimeout(b.ctx, patience)
	defer end()
	if err := chromedp.Do(ctx, steps...); err != nil {
		page, _ := b.text() // as far as it can be had
		b.t.Fatalf("%v; the page says:\n%s", err, page)
	}
}

func (b *tab) text() (string, error) {
	ctx, end := context.WithTimeout(b.ctx, 10*time.Second)
	defer end()
	return chromedp.Run(ctx, chromedp.Evaluate[string]("document.getElementById('main').innerText"))
}

// says waits until the page has a text, without being loaded anew.
func (b *tab) says(text string) {
	b.t.Helper()
	programs.Eventually(b.t, patience, func() string {
		if page, err := b.text(); err != nil || !strings.Contains(page, text) {
			return fmt.Sprintf("the page does not say %s: %s (%v)", text, page, err)
		}
		return ""
	})
}

// submit fills in a field of a form, and clicks the button if nothing hides it. That is one step, since the page replaces
// its elements every few seconds.
func (b *tab) submit(action, field, value string) {
	b.t.Helper()
	script := fmt.Sprintf(`((action, field, value) => {
		const form = document.querySelector('form[action="' + action + '"]'), button = form.querySelector("button");
		button.scrollIntoView({block: "center"});
		const box = button.getBoundingClientRect();
		if (document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2) !== button) throw "the button is hidden";
		if (field) form.elements[field].value = value;
		button.click();
	})(%q, %q, %q)`, action, field, value)
	ctx, end := context.WithTimeout(b.ctx, patience)
	defer end()
	programs.Eventually(b.t, patience, func() string {
		if _, err := chromedp.Run(ctx, chromedp.Evaluate[chromedp.Void](script)); err != nil {
			return fmt.Sprintf("cannot submit %s: %v", action, err)
		}
		return ""
	})
}

// looks at pages in different ways, and has axe-core judge them. Screenshots are kept if LANCEMASTER_SCREENSHOTS names a
// folder.
func (b *tab) looks(pages map[string]string) {
	b.t.Helper()
	for name, path := range pages {
		for _, v := range []struct {
			suffix, scheme string
			width          int64
		}{{"", "light", 1200}, {"-dark", "dark", 1200}, {"-narrow", "light", 390}, {"-narrow-dark", "dark", 390}} {
			features := []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: v.scheme}}
			if _, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: features}); err != nil {
				b.t.Fatal(err)
			}
			b.do(chromedp.EmulateViewport(v.width, 700), chromedp.Navigate(b.at+path), chromedp.WaitVisible("main"))
			b.judge(name + v.suffix)
			if folder := os.Getenv("LANCEMASTER_SCREENSHOTS"); folder != "" {
				picture, err := chromedp.Run(b.ctx, chromedp.FullScreenshot(100))
				if err == nil {
					err = os.WriteFile(filepath.Join(folder, name+v.suffix+".png"), picture, 0o644)
				}
				if err != nil {
					b.t.Error(err)
				}
			}
		}
	}
}

func (b *tab) judge(page string) {
	b.t.Helper()
	const ask = `axe.run().then(r => JSON.stringify(r.violations.map(v => ({id: v.id, impact: v.impact, where: v.nodes.map(n => n.html)}))))`
	if _, err := chromedp.Run(b.ctx, chromedp.Evaluate[chromedp.Void](b.axe+"; undefined")); err != nil {
		b.t.Fatal(err)
	}
	text, err := chromedp.Run(b.ctx, chromedp.Evaluate[string](ask, chromedp.EvalAwaitPromise))
	if err != nil {
		b.t.Fatal(err)
	}
	var found []struct {
		ID, Impact string
		Where      []string
	}
	if err := json.Unmarshal([]byte(text), &found); err != nil {
		b.t.Fatal(err)
	}
	for _, v := range found {
		b.t.Errorf("%s: axe finds %s (%s) in %q", page, v.ID, v.Impact, v.Where)
	}
	if wide, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool]("document.documentElement.scrollWidth > innerWidth")); err != nil || wide {
		b.t.Errorf("%s is wider than its window: %v", page, err)
	}
}

// In a browser somebody builds an index and follows it while the leader is lost, and cancels another. `make browser` runs this.
func TestBrowser(t *testing.T) {
	if os.Getenv("LANCEMASTER_AXE") == "" {
		t.Skip("make browser runs this")
	}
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
	b.says("tables are kept") // which the page before did not say
	b.says("shop/orders")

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
	c.resume()

	// New rows are in no index for a while, once there is one.
	b.do(chromedp.Navigate(b.at+"/tables/lake/documents"), chromedp.WaitReady("#drop-id_idx"))
	c.address = c.s3.Bucket + "/db/documents.lance"
	c.lance("append", "1")
	b.do(chromedp.Navigate(b.at))
	b.says("index 100 new rows")

	b.looks(map[string]string{
		"tables": "/", "table": "/tables/lake/products", "jobs": "/jobs", "job": "/jobs/1", "workers": "/workers", "cluster": "/cluster",
		"login": "/login", "catalog": "/catalogs/lake", "problem": "/jobs/99999",
	})
}
