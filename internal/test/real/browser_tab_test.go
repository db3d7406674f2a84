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

func openTab(t *testing.T, master string, more ...chromedp.ExecAllocatorOption) *tab {
	t.Helper()
	source, err := os.ReadFile(os.Getenv("LANCEMASTER_AXE"))
	if err != nil {
		t.Fatal(err)
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.WSURLReadTimeout(patience))
	options = append(options, more...)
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

// says waits until the page has a text, without being reloaded.
func (b *tab) says(text string) {
	b.t.Helper()
	programs.Eventually(b.t, patience, func() string {
		if page, err := b.text(); err != nil || !strings.Contains(page, text) {
			return fmt.Sprintf("the page does not say %s: %s (%v)", text, page, err)
		}
		return ""
	})
}

func (b *tab) open(path string) {
	b.t.Helper()
	b.do(chromedp.Navigate(b.at + path))
}

// holds waits until an expression is true. One that acts is a single step, since the page replaces its elements every few
// seconds.
func (b *tab) holds(expression string) {
	b.t.Helper()
	ctx, end := context.WithTimeout(b.ctx, patience)
	defer end()
	programs.Eventually(b.t, patience, func() string {
		if is, err := chromedp.Run(ctx, chromedp.Evaluate[bool](expression)); err != nil || !is {
			page, _ := b.text() // as far as it can be had
			return fmt.Sprintf("%s is not true (%v); the page says:\n%s", expression, err, page)
		}
		return ""
	})
}

// press is a function that clicks an element if nothing hides it. The page that is left is marked, so that nothing more is
// done on it.
const press = `((element) => {
	element.scrollIntoView({block: "center"});
	const box = element.getClientRects()[0];
	if (window.left || !element.contains(document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2))) return false;
	element.click();
	return window.left = true;
})`

func (b *tab) click(selector string) {
	b.t.Helper()
	b.holds(fmt.Sprintf("%s(document.querySelector(%q))", press, selector))
	b.holds(`!window.left && document.readyState === "complete"`)
}

// back presses the browser's button of that name.
func (b *tab) back() {
	b.t.Helper()
	b.do(chromedp.Evaluate[chromedp.Void]("setTimeout(() => history.back()); undefined"))
}

// submit fills in a field of a form, and clicks its last button.
func (b *tab) submit(action, field, value string) {
	b.t.Helper()
	b.holds(fmt.Sprintf(`((form, field, value) => {
		if (field) form.elements[field].value = value;
		return %s([...form.querySelectorAll("button")].at(-1));
	})(document.querySelector('form[action="%s"]'), %q, %q)`, press, action, field, value))
	b.holds(`!window.left && document.readyState === "complete"`)
}

// point moves the mouse onto an element.
func (b *tab) point(selector string) {
	b.t.Helper()
	b.holds(fmt.Sprintf(`((element) => {
		const box = element.getBoundingClientRect(), at = {clientX: box.x + box.width / 2, clientY: box.y + box.height / 2, movementX: 1};
		return ["mouseenter", "mousemove"].every((kind) => element.dispatchEvent(new MouseEvent(kind, at)));
	})(document.querySelector(%q))`, selector))
}

func (b *tab) looks(pages map[string]string) {
	b.t.Helper()
	for name, path := range pages {
		b.open(path)
		b.lookAt(name)
	}
}

// lookAt judges the page wide, narrow and dark. Screenshots are kept if LANCEMASTER_SCREENSHOTS names a folder.
func (b *tab) lookAt(name string) {
	b.t.Helper()
	b.holds(`document.readyState === "complete" && (main.dataset.refresh = "0") === "0"`) // it stays as it is
	b.do(chromedp.Evaluate[chromedp.Void](b.axe + "; undefined"))
	for _, v := range []struct {
		suffix, scheme string
		width          int64
	}{{"-narrow", "light", 390}, {"-narrow-dark", "dark", 390}, {"-dark", "dark", 1280}, {"-wide", "light", 1280}} {
		features := []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: v.scheme}}
		if _, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: features}); err != nil {
			b.t.Fatal(err)
		}
		b.do(chromedp.EmulateViewport(v.width, 700))
		b.holds(`[...document.querySelectorAll(".plot")].every((p) => p.querySelector("canvas").clientWidth === p.clientWidth)`)
		b.judge(name + v.suffix)
		b.keepPicture(name+v.suffix, chromedp.FullScreenshot(100))
	}
	height, err := chromedp.Run(b.ctx, chromedp.Evaluate[int64]("document.body.offsetHeight"))
	if err != nil {
		b.t.Fatal(err)
	}
	b.do(chromedp.EmulateViewport(1280, min(height, 1110)), chromedp.Evaluate[chromedp.Void]("scrollTo(0, 0)"))
	b.keepPicture(name, chromedp.CaptureScreenshot()) // the top of the page, for the manual
}

func (b *tab) keepPicture(name string, take chromedp.Action[[]byte]) {
	b.t.Helper()
	if folder := os.Getenv("LANCEMASTER_SCREENSHOTS"); folder != "" {
		picture, err := chromedp.Run(b.ctx, take)
		if err == nil {
			err = os.WriteFile(filepath.Join(folder, name+".png"), picture, 0o644)
		}
		if err != nil {
			b.t.Error(err)
		}
	}
}

// brokenWords finds the words of links and headings that stand on two lines.
const brokenWords = `[...document.querySelectorAll("main a, h1, th")].flatMap((e) => [...e.childNodes]).filter((n) => n.data).flatMap((node) =>
	[...node.data.matchAll(/[a-z0-9]+/gi)].filter((word) => {
		const range = new Range();
		range.setStart(node, word.index);
		range.setEnd(node, word.index + word[0].length);
		return new Set([...range.getClientRects()].map((r) => r.top)).size > 1;
	})).join(" ")`

// overflowing finds the cells whose content is wider than they are.
const overflowing = `[...document.querySelectorAll("td, th, dd")].filter((e) => e.scrollWidth > e.clientWidth + 1).map((e) => e.innerText).join(" | ")`

func (b *tab) judge(page string) {
	b.t.Helper()
	const ask = `axe.run({resultTypes: ["violations"]}).then(r => JSON.stringify(r.violations.map(v => ({id: v.id, impact: v.impact, where: v.nodes.map(n => n.html)}))))`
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
	if broken, err := chromedp.Run(b.ctx, chromedp.Evaluate[string](brokenWords)); err != nil || broken != "" {
		b.t.Errorf("%s breaks the words %s (%v)", page, broken, err)
	}
	b.fits(page)
}

// fits checks that neither a cell nor the page is wider than its place.
func (b *tab) fits(page string) {
	b.t.Helper()
	if found, err := chromedp.Run(b.ctx, chromedp.Evaluate[string](overflowing)); err != nil || found != "" {
		b.t.Errorf("%s has no room for %s (%v)", page, found, err)
	}
	if wide, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool]("document.documentElement.scrollWidth > innerWidth")); err != nil || wide {
		b.t.Errorf("%s is wider than its window: %v", page, err)
	}
}
