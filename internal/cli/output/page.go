package output

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// How many entries of a list are shown without -o wide.
const (
	Few  = 5
	Many = 20
)

// Page is text for people. No value on it can make a line or steer the terminal: one write is one line, and only the
// format of Printf makes several.
type Page struct {
	Now  time.Time
	Wide bool
	// Rewrite, if set, changes each command before it is shown.
	Rewrite func(remedy.Command) remedy.Command

	complete func(remedy.Command) remedy.Command // see [Console.Complete]
	text     bytes.Buffer
	width    int // of the terminal; 0: no line is cut or wrapped
	commands []remedy.Command
}

// Unbroken is text that is never wrapped, since it may have a command that is to be copied.
type Unbroken string

// Printf adds the lines of a format. A [remedy.Command] or a [remedy.Step] must end its line, and stays whole.
func (p *Page) Printf(format string, args ...any) {
	values := make([]any, len(args))
	for i, arg := range args {
		values[i] = argument{p, arg}
	}
	fmt.Fprintf(&p.text, format, values...)
}

// Line adds a value as a line.
func (p *Page) Line(value any) { p.Printf("%v\n", value) }

// Blank adds an empty line.
func (p *Page) Blank() { p.text.WriteByte('\n') }

// Item adds an indented line.
func (p *Page) Item(format string, args ...any) { p.Printf("  "+format+"\n", args...) }

// More counts the entries that were left out of a list, if any were.
func (p *Page) More(indent string, count int) {
	if count > 0 {
		p.Printf("%sand %d more, which -o wide shows\n", indent, count)
	}
}

// First returns the first entries of a list, or with -o wide all.
func First[T any](p *Page, n int, list []T) []T {
	if p.Wide {
		return list
	}
	return list[:min(len(list), n)]
}

// Commands returns those that are on the page.
func (p *Page) Commands() []remedy.Command { return p.commands }

// String returns the lines, wrapped.
func (p *Page) String() string {
	lines := strings.Split(p.text.String(), "\n")
	for i, line := range lines {
		lines[i] = Wrap(strings.TrimRight(line, " "), p.width)
	}
	return strings.Join(lines, "\n")
}

// argument is a value that is formatted for a page.
type argument struct {
	page  *Page
	value any
}

// Format implements [fmt.Formatter].
func (a argument) Format(f fmt.State, verb rune) {
	fmt.Fprint(f, a.page.format(fmt.FormatString(f, verb), a.value))
}

func (p *Page) format(verb string, value any) string {
	switch v := value.(type) {
	case remedy.Step:
		if len(v.Command) == 0 {
			return Clean(v.Next)
		}
		if v.Action == "" {
			return p.format(verb, v.Command)
		}
		return Clean(v.Action) + ": " + p.format(verb, v.Command)
	case remedy.Command:
		if p.Rewrite != nil {
			v = p.Rewrite(v)
		}
		if p.complete != nil {
			v = p.complete(v)
		}
		p.commands = append(p.commands, v)
		return unbroken + Clean(v.String())
	case Unbroken:
		return unbroken + Clean(string(v))
	}
	return Clean(fmt.Sprintf(verb, value))
}

// Clean escapes what could steer a terminal or break a line: control and format
// characters, and bytes that are not text.
func Clean(s string) string {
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

// Age is how long ago something was, or how long it is until then; "" where it never was.
func (p *Page) Age(m times.Millis) string {
	if m == 0 {
		return ""
	}
	return text.Span(p.Now.Sub(m.Time()).Abs())
}

// At is a time with its age.
func (p *Page) At(m times.Millis) string {
	switch {
	case m == 0:
		return ""
	case m.Time().After(p.Now):
		return fmt.Sprintf("%s, in %s", Moment(m), p.Age(m))
	}
	return fmt.Sprintf("%s, %s ago", Moment(m), p.Age(m))
}

// Moment is a time to the second.
func Moment(m times.Millis) string {
	if m == 0 {
		return ""
	}
	return m.Time().Format(time.RFC3339)
}

// YesNo is a boolean in a table.
func YesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}
