package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// page is what a command shows to people. No value that is written to it can make a line or steer the terminal: one
// write is one line, and only the format of printf makes several.
type page struct {
	text  bytes.Buffer
	now   time.Time
	width int // of the terminal; 0: cut nothing
	wide  bool
}

func (a *cli) page() *page {
	p := &page{now: a.now(), wide: a.output == "wide"}
	if !p.wide {
		p.width = widthOf(a.Out)
	}
	return p
}

// Write adds a line. Of its line breaks only one at its end counts, and one at its start, which leaves a blank line.
func (p *page) Write(b []byte) (int, error) {
	line, ends := strings.CutSuffix(string(b), "\n")
	if rest, spaced := strings.CutPrefix(line, "\n"); spaced {
		p.text.WriteByte('\n')
		line = rest
	}
	p.text.WriteString(clean(line))
	if ends {
		p.text.WriteByte('\n')
	}
	return len(b), nil
}

// printf adds the lines of a format.
func (p *page) printf(format string, args ...any) {
	values := make([]any, len(args))
	for i, arg := range args {
		values[i] = cleaned{arg}
	}
	fmt.Fprintf(&p.text, format, values...)
}

// cleaned is a value that is formatted as usual, and then cleaned.
type cleaned struct{ value any }

// Format writes it.
func (c cleaned) Format(f fmt.State, verb rune) {
	fmt.Fprint(f, clean(fmt.Sprintf(fmt.FormatString(f, verb), c.value)))
}

// print writes a value as JSON, or as people writes it for people.
func (a *cli) print(value any, people func(*page)) error {
	p := a.page()
	switch text, old, err := a.line.Render(value); {
	case err != nil:
		return err
	case old:
		if p.text.Write(text); a.output == "table" || a.output == "wide" {
			a.finish(p)
		}
	case a.output == "json":
		e := json.NewEncoder(&p.text)
		e.SetEscapeHTML(false)
		e.SetIndent("", "  ")
		if err := e.Encode(value); err != nil {
			return err
		}
	default:
		people(p)
		a.finish(p)
	}
	if _, err := a.Out.Write(p.text.Bytes()); err != nil {
		return fmt.Errorf("cannot write the output: %w", err)
	}
	return nil
}

// done says that something was done; value is what JSON has to say of it.
func (a *cli) done(value any, format string, args ...any) error {
	return a.print(value, func(out *page) { out.printf(format+"\n", args...) })
}

// finish trims and wraps the lines, and colours states.
func (a *cli) finish(p *page) {
	lines := strings.Split(p.text.String(), "\n")
	for i, line := range lines {
		lines[i] = wrapped(strings.TrimRight(line, " "), p.width)
	}
	text := strings.Join(lines, "\n")
	if a.colours() {
		text = stateWords.ReplaceAllStringFunc(text, func(word string) string {
			if colour := stateColours[word]; colour != "" {
				return "\x1b[" + colour + "m" + word + "\x1b[0m"
			}
			return word
		})
	}
	p.text.Reset()
	p.text.WriteString(text)
}

// The colours of states: good, under way, needs attention.
const (
	red     = "31"
	green   = "32"
	yellow  = "33"
	magenta = "35"
	cyan    = "36"
)

var (
	stateWords   = regexp.MustCompile(`\b[A-Z]{4,}(_[A-Z]+)?\b`)
	stateColours = map[string]string{
		"COMMITTED": green, "DONE": green, "RUNNING": yellow, "REQUIRED": yellow, "UNKNOWN": red, "FAILED": red, "FAIL": red,
		"NOT_COMMITTED": magenta, "PENDING": cyan, "WARN": yellow,
	}
)

// table aligns rows under a header. Lines are cut at the terminal's width, so long columns come last.
type table struct {
	out     *page
	rows    [][]string
	columns int
	hasLast bool
	wraps   bool // long rows are not cut
}

func newTable(out *page, names ...string) *table {
	return &table{out: out, rows: [][]string{names}, columns: len(names)}
}

// wide adds columns for -o wide.
func (t *table) wide(names ...string) *table {
	if t.out.wide {
		t.rows[0] = append(t.rows[0], names...)
		t.columns += len(names)
	}
	return t
}

// last adds a column of long texts, which stays behind the wide ones.
func (t *table) last(name string) *table {
	t.rows[0], t.hasLast = append(t.rows[0], name), true
	return t
}

// row adds a row with a cell for each column, the wide ones too. An empty cell is shown as a dash.
func (t *table) row(cells ...any) {
	shown := slices.Clip(cells[:t.columns])
	if t.hasLast {
		shown = append(shown, cells[len(cells)-1])
	}
	row := make([]string, len(shown))
	for i, cell := range shown {
		if row[i] = clean(fmt.Sprint(cell)); row[i] == "" {
			row[i] = "-"
		}
	}
	t.rows = append(t.rows, row)
}

// leastText is the narrowest column in which a long text is of use.
const leastText = 40

// end writes the table. Where a terminal leaves its long texts too little room, each gets a line below its row.
func (t *table) end() {
	lines := aligned(t.rows, t.columns+1)
	if t.wraps {
		t.out.text.WriteString(strings.Join(lines, "\n") + "\n")
		return
	}
	cut := slices.ContainsFunc(lines, func(line string) bool { return shortened(line, t.out.width) != line })
	below := cut && t.hasLast && t.out.width-strings.LastIndex(lines[0], t.rows[0][t.columns]) < leastText
	if below {
		lines = aligned(t.rows, t.columns)
	}
	for i, line := range lines {
		fmt.Fprintln(t.out, shortened(line, t.out.width))
		if below && i > 0 && t.rows[i][t.columns] != "-" {
			fmt.Fprintln(t.out, shortened("  "+t.rows[i][t.columns], t.out.width))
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

// card is a list of named values.
type card struct{ w *tabwriter.Writer }

func newCard(out *page) *card { return &card{tabwriter.NewWriter(&out.text, 0, 0, 2, ' ', 0)} }

// add shows a value, unless it is empty.
func (c *card) add(name string, value any) {
	if text := clean(fmt.Sprint(value)); text != "" {
		fmt.Fprintf(c.w, "  %s\t%s\n", clean(name), text)
	}
}

func (c *card) addf(name, format string, args ...any) { c.add(name, fmt.Sprintf(format, args...)) }

func (c *card) end() { _ = c.w.Flush() } // it writes to memory

// clean escapes what could steer a terminal or break a line: control and format
// characters, and bytes that are not text.
func clean(s string) string {
	if !strings.ContainsFunc(s, unprintable) {
		return s
	}
	var b strings.Builder
	for i, r := range s {
		switch {
		case r == utf8.RuneError && strings.HasPrefix(s[i:], "\uFFFD"):
			b.WriteRune(r)
		case r == utf8.RuneError:
			fmt.Fprintf(&b, `\x%02x`, s[i])
		case unprintable(r):
			q := strconv.QuoteRune(r)
			b.WriteString(q[1 : len(q)-1])
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}

func unprintable(r rune) bool {
	return r == utf8.RuneError || r != ' ' && !unicode.IsPrint(r)
}

// age is how long ago something was, or how long it is until then; "" where it never was.
func (p *page) age(m times.Millis) string {
	if m == 0 {
		return ""
	}
	return text.Span(p.now.Sub(m.Time()).Abs())
}

// at is a time with its age.
func (p *page) at(m times.Millis) string {
	switch {
	case m == 0:
		return ""
	case m.Time().After(p.now):
		return fmt.Sprintf("%s, in %s", moment(m), p.age(m))
	}
	return fmt.Sprintf("%s, %s ago", moment(m), p.age(m))
}

// moment is a time to the second.
func moment(m times.Millis) string {
	if m == 0 {
		return ""
	}
	return m.Time().Format(time.RFC3339)
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}
