//go:build real

package real

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// hasBars is a function that reports whether the chart of calls has three kinds, each with so many bars of a series.
const hasBars = `((label, bars) => {
	const charts = [...document.querySelectorAll("#calls .plot")].map((plot) => JSON.parse(plot.dataset.chart));
	return charts.length === 3 && charts.every((chart) => chart.series.find((s) => s.label === label).points.length >= bars);
})`

// painted is a function that reports whether each lane has pixels in a color of the style sheet.
const painted = `((name) => [...document.querySelectorAll("#calls canvas")].every((canvas) => {
	const want = color(name).match(/\w\w/g).map((hex) => parseInt(hex, 16));
	const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
	return data.some((_, i) => i % 4 === 0 && want.every((part, j) => data[i + j] === part));
}))`

// A service runs under learn --yes beside up, and somebody sees its scans give way to indexed calls.
func browseForTheGain(t *testing.T) {
	const bars = 6 // of each series, so that the picture shows both
	c := &cluster{table: &table{t: t, folder: t.TempDir()}}
	up := c.up()
	c.pause()
	app := filepath.Join(os.Getenv("LANCEMASTER_BIN"), "twins/lancedb-0.42.1/bin/python")
	service := programs.Launch(t, "service", nil, programs.Path(t, "lancemaster"), "learn", c.folder, "--yes", "--", app, "-B", absolute(t, "shop.py"), c.folder)
	b := openTab(t, "http://"+c.env[0][len("LANCEMASTER_ADDR="):])
	service.ExpectLine("ready")
	b.open("/tables/local/products")
	b.holds(fmt.Sprintf(`%s("scanned", %d)`, hasBars, bars)) // the page refreshes itself
	c.resume()
	for _, index := range []string{"vector_idx", "title_learned_fts", "id_idx"} {
		b.holds(fmt.Sprintf(`document.getElementById("drop-%s") !== null`, index))
	}
	b.holds(fmt.Sprintf(`%s("used an index", %d)`, hasBars, bars))

	service.Terminate()
	up.Kill()
	c.up()
	b.at = "http://" + c.env[0][len("LANCEMASTER_ADDR="):]
	b.open("/tables/local/products")

	b.holds(hasBars + `("scanned", 2) && ` + hasBars + `("used an index", 2)`) // its periods may have merged since
	b.holds(painted + `("scanned") && ` + painted + `("indexed")`)
	b.holds(`[...document.querySelectorAll("#calls .plot")].map((plot) => JSON.parse(plot.dataset.chart).marks.flatMap((m) => m.label ?? [])[0]).join() ===
		"vector_idx built,title_learned_fts built,id_idx built"`)
	b.lookAt("gain")
	b.keepPicture("calls", chromedp.Screenshot("#calls"))
	b.point("#calls .u-over")
	b.holds(`/UTC\n(scanned|used an index): \d/.test(document.querySelector("#calls .tip:not([hidden])").innerText)`)
}
