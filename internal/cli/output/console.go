// Package output writes text or JSON, shows progress, and asks questions. It knows nothing of any one command.
//
// Text from elsewhere is shown with its control characters escaped, so that a stored name cannot steer a terminal.
package output

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// Streams are what a command reads and writes.
type Streams struct {
	In  io.Reader
	Out io.Writer
	Err io.Writer
}

// Console is the streams of one run of the program. Its notes may come from any goroutine.
type Console struct {
	Streams
	Format string // the value of -o
	Now    func() time.Time
	// Complete, if set, adds to each suggested command what it needs to reach the same master.
	Complete func(remedy.Command) remedy.Command

	getenv func(name, otherwise string) string
	typed  *bufio.Reader

	mu       sync.Mutex // guards stderr and the progress on it
	progress progress
}

// NewConsole returns one that prints tables.
func NewConsole(s Streams, getenv func(name, otherwise string) string) *Console {
	return &Console{Streams: s, Format: "table", Now: time.Now, getenv: getenv}
}

// JSON reports whether the output is for programs.
func (c *Console) JSON() bool { return c.Format == "json" }

// Wide reports whether the output has all details.
func (c *Console) Wide() bool { return c.Format == "wide" }

// Print writes a command's result: value as JSON, or the page that render makes of it.
func (c *Console) Print(value any, render func(*Page)) error {
	if !c.JSON() {
		return c.Show(render)
	}
	var document strings.Builder
	encoder := json.NewEncoder(&document)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	if err := encoder.Encode(value); err != nil {
		return err
	}
	return c.write(c.Out, document.String())
}

// Done is [Console.Print] for a result of one line.
func (c *Console) Done(value any, format string, args ...any) error {
	return c.Print(value, func(out *Page) { out.Printf(format+"\n", args...) })
}

// Show writes a page while the command goes on. Beside JSON, it goes to stderr.
func (c *Console) Show(render func(*Page)) error {
	p := &Page{Now: c.Now(), Wide: c.Wide(), complete: c.Complete}
	if !p.Wide {
		p.width = WidthOf(c.Out)
	}
	render(p)
	if c.JSON() {
		return c.write(c.Err, p.String())
	}
	return c.write(c.Out, c.coloured(p.String()))
}

// Note writes a line on stderr.
func (c *Console) Note(format string, args ...any) {
	c.Aside(func(p *Page) { p.Printf(format+"\n", args...) })
}

// Aside writes a page on stderr.
func (c *Console) Aside(render func(*Page)) {
	p := &Page{Now: c.Now(), width: WidthOf(c.Err), complete: c.Complete}
	render(p)
	_ = c.write(c.Err, p.String()) // there is nowhere else to report it
}

// write takes the progress bars off the screen first.
func (c *Console) write(to io.Writer, s string) error {
	if s == "" {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.draw(nil)
	if _, err := fmt.Fprint(to, s); err != nil {
		return fmt.Errorf("cannot write the output: %w", err)
	}
	return nil
}

// Report prints why a command has failed, and returns its exit status.
func (c *Console) Report(err error) int {
	if err == nil {
		return exit.OK
	}
	if usage, ok := errors.AsType[*exit.UsageError](err); ok {
		c.Note("lancemaster: %s\nnext: see %s --help", Unbroken(usage.Message), usage.Command)
		return exit.WrongUsage
	}
	if failure, ok := errors.AsType[*exit.Error](err); ok {
		for _, why := range append([]reason.Reason{failure.Why}, failure.Also...) {
			c.Failure(why)
		}
		return failure.Status
	}
	if problem, ok := errors.AsType[*api.Problem](err); ok {
		c.Failure(problem.Reason())
		if problem.Code == refuse.CodeLanceTooNew {
			return exit.NeedsAttention
		}
		return exit.Failed
	}
	for _, part := range exit.Parts(err) {
		c.Note("lancemaster: %s", Unbroken(part.Error()))
	}
	return exit.Failed
}

// Failure prints one on stderr.
func (c *Console) Failure(why reason.Reason) {
	switch {
	case why.Code != "":
		c.Note("lancemaster: %s: %s", why.Code, why.Text())
	case why.Text() != "":
		c.Note("lancemaster: %s", why.Text())
	}
	c.Aside(func(p *Page) { p.Next(why.Step) })
}
