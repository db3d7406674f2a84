package output

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// Table aligns rows under a header. Lines are cut at the terminal's width, so long columns come last.
type Table struct {
	out     *Page
	rows    [][]string
	columns int
	hasLast bool
	Wraps   bool // long rows are not cut
}

// Table begins one with these columns.
func (p *Page) Table(names ...string) *Table {
	return &Table{out: p, rows: [][]string{names}, columns: len(names)}
}

// Wide adds columns for -o wide.
func (t *Table) Wide(names ...string) *Table {
	if t.out.Wide {
		t.rows[0] = append(t.rows[0], names...)
		t.columns += len(names)
	}
	return t
}

// Last adds a column of long texts, which stays behind the wide ones.
func (t *Table) Last(name string) *Table {
	t.rows[0] = append(t.rows[0], name)
	t.hasLast = true
	return t
}

// Row adds a row with a cell for each column, the wide ones too. An empty cell is shown as a dash.
func (t *Table) Row(cells ...any) {
	shown := slices.Clip(cells[:t.columns])
	if t.hasLast {
		shown = append(shown, cells[len(cells)-1])
	}
	row := make([]string, len(shown))
	for i, cell := range shown {
		row[i] = cmp.Or(Clean(fmt.Sprint(cell)), "-")
	}
	t.rows = append(t.rows, row)
}

// leastText is the narrowest column in which a long text is of use.
const leastText = 40

// End writes the table. Where a terminal leaves its long texts too little room, each gets a line below its row.
func (t *Table) End() {
	lines := aligned(t.rows, t.columns+1)
	if t.Wraps {
		t.out.text.WriteString(strings.Join(lines, "\n") + "\n")
		return
	}
	cut := slices.ContainsFunc(lines, func(line string) bool { return shortened(line, t.out.width) != line })
	below := cut && t.hasLast && t.out.width-strings.LastIndex(lines[0], t.rows[0][t.columns]) < leastText
	if below {
		lines = aligned(t.rows, t.columns)
	}
	for i, line := range lines {
		t.out.Line(shortened(line, t.out.width))
		if below && i > 0 && t.rows[i][t.columns] != "-" {
			t.out.Line(shortened("  "+t.rows[i][t.columns], t.out.width))
		}
	}
}

// aligned returns a line for each row, with at most so many columns.
func aligned(rows [][]string, columns int) (lines []string) {
	var text bytes.Buffer
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for _, r := range rows {
		fmt.Fprintln(w, strings.Join(r[:min(len(r), columns)], "\t"))
	}
	_ = w.Flush() // it writes to memory
	for line := range strings.Lines(text.String()) {
		lines = append(lines, strings.TrimSpace(line))
	}
	return lines
}

// shortened cuts a text to so many characters; the last one shows the cut. 0 cuts nothing.
func shortened(s string, most int) string {
	if r := []rune(s); most > 0 && len(r) > most {
		return string(r[:most-1]) + "…"
	}
	return s
}

// Card is a list of named values.
type Card struct {
	page *Page
	w    *tabwriter.Writer
}

// Card begins one.
func (p *Page) Card() *Card { return &Card{p, tabwriter.NewWriter(&p.text, 0, 0, 2, ' ', 0)} }

// Add shows a value, unless it is empty.
func (c *Card) Add(name string, value any) {
	if s := c.page.format("%v", value); s != "" {
		fmt.Fprintf(c.w, "  %s\t%s\n", Clean(name), s)
	}
}

// Addf shows a formatted value.
func (c *Card) Addf(name, format string, args ...any) { c.Add(name, fmt.Sprintf(format, args...)) }

// Reason shows what happened with its code, and its next step below that.
func (c *Card) Reason(name string, why reason.Reason) {
	c.Add(name, Coded(why))
	c.Step(why.Step)
}

// Step shows a next step, unless it is empty.
func (c *Card) Step(step remedy.Step) { c.Add("  next", step) }

// End writes the card.
func (c *Card) End() { _ = c.w.Flush() } // it writes to memory
