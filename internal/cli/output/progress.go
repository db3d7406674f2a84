package output

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
)

const (
	barCells = 20
	// maxBars keeps the bars on one screen: the cursor cannot go back above it.
	maxBars = 8
	// LogInterval is the time between two lines about the same stage of a job, where there is no terminal.
	LogInterval = 30 * time.Second
)

// progress is what stderr shows of jobs.
type progress struct {
	drawn  int // lines that are on the screen
	frame  int
	logged map[job.ID]progressLine
}

// progressLine is the last plain line about a job.
type progressLine struct {
	doing string
	at    time.Time
}

// HasBars reports whether progress is redrawn in place.
func (c *Console) HasBars() bool { return IsTerminal(c.Err) && c.getenv("TERM", "") != "dumb" }

// Progress shows how far jobs are, in the place of those shown before: on a terminal as a bar for each, and elsewhere as a
// line now and then. Any other output erases the bars.
func (c *Console) Progress(jobs ...api.Job) {
	if !c.HasBars() {
		c.logProgress(jobs)
		return
	}
	var lines []string
	for _, j := range jobs[:min(len(jobs), maxBars)] {
		lines = append(lines, c.bar(j))
	}
	if more := len(jobs) - maxBars; more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", more))
	}
	c.progress.frame++
	c.Status(lines...)
}

// Status shows lines on a terminal until the next output.
func (c *Console) Status(lines ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.HasBars() {
		c.draw(lines)
	}
}

func (c *Console) draw(lines []string) {
	var frame strings.Builder
	if c.progress.drawn > 0 {
		frame.WriteString(strings.Repeat("\x1b[A", c.progress.drawn-1) + "\r\x1b[J")
	}
	width := WidthOf(c.Err)
	if width < 2 {
		width = 80
	}
	for i := range lines {
		lines[i] = within(Clean(lines[i]), width-1) // a line that wraps could not be erased
	}
	frame.WriteString(strings.Join(lines, "\n"))
	c.progress.drawn = len(lines)
	if frame.Len() > 0 {
		fmt.Fprint(c.Err, frame.String())
	}
}

// within cuts a line to so many columns. Beyond Latin, Greek and Cyrillic it counts two for a character, which is enough
// for any.
func within(line string, columns int) string {
	used, fits := 0, 0
	for i, r := range line {
		if used < columns {
			fits = i
		}
		used++
		if r >= 0x1100 {
			used++
		}
		if used > columns {
			return line[:fits] + "…"
		}
	}
	return line
}

// bar is one job's line. Where Lance does not count, a mark moves to and fro.
func (c *Console) bar(j api.Job) string {
	const mark = "<=>"
	cells, share := "", "    "
	if percent, known := text.Percent(j); known {
		cells = strings.Repeat("=", int(percent*barCells/100))
		share = fmt.Sprintf("%3d%%", int(percent))
	} else if !j.Waiting() {
		room := barCells - len(mark)
		step := c.progress.frame % (2 * room)
		cells = strings.Repeat(" ", min(step, 2*room-step)) + mark
	}
	subject := strings.TrimSpace(text.TableName(j.Target) + " " + j.Target.IndexName)
	return fmt.Sprintf("job %d [%-*s] %s  %s  %s  %s", j.ID, barCells, cells, share, text.Duration(c.Elapsed(j)), text.Doing(j)+text.Left(j), subject)
}

// Elapsed is the time that a job has worked, or has waited while it has not begun.
func (c *Console) Elapsed(j api.Job) time.Duration {
	if j.State == job.StatePending {
		return c.Now().Sub(j.CreatedAt.Time())
	}
	return text.Took(j, c.Now())
}

func (c *Console) logProgress(jobs []api.Job) {
	if c.progress.logged == nil {
		c.progress.logged = map[job.ID]progressLine{}
	}
	maps.DeleteFunc(c.progress.logged, func(id job.ID, _ progressLine) bool {
		return !slices.ContainsFunc(jobs, func(j api.Job) bool { return j.ID == id })
	})
	for _, j := range jobs {
		now := progressLine{doing: j.State.String() + text.Doing(j), at: c.Now()}
		if last := c.progress.logged[j.ID]; last.doing == now.doing && (j.Waiting() || now.at.Sub(last.at) < LogInterval) {
			continue
		}
		c.progress.logged[j.ID] = now
		line := fmt.Sprintf("job %d: %s", j.ID, text.Standing(j))
		if took := text.Took(j, now.at); took >= time.Second && !j.State.Terminal() {
			line += " (" + text.Duration(took) + ")"
		}
		c.Note("%s", Unbroken(line))
	}
}
