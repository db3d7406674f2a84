package compat

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"go.yaml.in/yaml/v3"

	"github.com/lancemaster/lancemaster/internal/job"
)

// forPrograms reports whether the output is the whole answer.
func (l *Line) forPrograms() bool { return l.text("output") == "json" || l.text("output") == "yaml" }

// checkOutput refuses a form of output that the command does not have.
func (l *Line) checkOutput() error {
	form := l.text("output")
	switch {
	case form == "name" && l.known.name == nil:
		return l.program.Usagef("-o name: %s prints nothing that has a name; use table, json or yaml", l.cmd.CommandPath())
	case l.given("columns") && (l.forPrograms() || form == "name"):
		return l.program.Usagef("--columns is about tables; leave it out with -o %s", form)
	case l.on("no-headers") && l.forPrograms():
		return l.program.Usagef("--no-headers is about tables; leave it out with -o %s", form)
	}
	_, err := l.columns()
	return cmp.Or(l.filled("columns"), err)
}

// columns returns the columns to show, in their order.
func (l *Line) columns() (shown []oldColumn, err error) {
	var names []string
	for _, c := range l.known.columns {
		names = append(names, c.name)
		if !l.given("columns") && (!c.wide || l.text("output") == "wide") {
			shown = append(shown, c)
		}
	}
	for _, name := range l.list("columns") {
		i := slices.Index(names, strings.ReplaceAll(strings.ToLower(strings.TrimSpace(name)), "-", "_"))
		if i < 0 {
			return nil, l.program.Usagef("--columns: there is no column %q; there are %s", name, strings.Join(names, ", "))
		}
		shown = append(shown, l.known.columns[i])
	}
	return shown, nil
}

// Render returns the output for an answer. It is not ok where today's output is the right one.
func (l *Line) Render(value any) (text []byte, ok bool, err error) {
	form := l.text("output")
	l.answered = true
	event, streams := value.(job.Event)
	switch {
	case form == "json" && (streams || l.known.fields != nil), IsOldOutput(form):
	case l.old && streams:
		return []byte(l.program.Clean(oldEventLine(event)) + "\n"), true, nil
	case form == "json" || !l.old || l.known.columns == nil:
		return nil, false, nil
	}
	answer, err := jsonOf(value)
	if err != nil {
		return nil, false, err
	}
	if l.known.fields != nil {
		l.known.fields(l, answer)
	}
	switch {
	case form == "json" && streams:
		text, err = encodeJSON(answer, "")
	case form == "json":
		text, err = encodeJSON(answer, "  ")
	case form == "yaml":
		text, err = encodeYAML(answer, streams)
	case form == "name":
		text = l.names(answer)
	default:
		text, err = l.table(answer)
	}
	return text, true, err
}

func encodeYAML(answer *jsonValue, streams bool) ([]byte, error) {
	var out bytes.Buffer
	if streams {
		out.WriteString("---\n")
	}
	e := yaml.NewEncoder(&out)
	e.SetIndent(2)
	err := cmp.Or(e.Encode(answer), e.Close())
	return out.Bytes(), err
}

func (l *Line) rows(answer *jsonValue) []*jsonValue {
	if l.known.rows == oldIndexRows {
		return indexRows(answer)
	}
	return answer.each(l.known.rows)
}

func (l *Line) names(answer *jsonValue) (text []byte) {
	for _, row := range l.rows(answer) {
		if name := l.known.name(row, answer); name != "" && name != "0" { // the job of a dry run has no id
			text = fmt.Appendln(text, l.program.Clean(name))
		}
	}
	return text
}

func (l *Line) table(answer *jsonValue) ([]byte, error) {
	shown, err := l.columns()
	var out bytes.Buffer
	w := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	line := func(cell func(oldColumn) string) {
		var cells []string
		for _, c := range shown {
			cells = append(cells, cmp.Or(l.program.Clean(cell(c)), "-"))
		}
		fmt.Fprintln(w, strings.Join(cells, "\t"))
	}
	if !l.on("no-headers") {
		line(func(c oldColumn) string { return strings.ToUpper(strings.ReplaceAll(c.name, "_", " ")) })
	}
	for _, row := range l.rows(answer) {
		line(func(c oldColumn) string { return c.cell(row, answer) })
	}
	if !l.given("columns", "no-headers") {
		for _, warning := range answer.each("warnings") {
			fmt.Fprintln(w, "warning:", l.program.Clean(warning.text("")))
		}
	}
	err = cmp.Or(err, w.Flush())
	return out.Bytes(), err
}

// oldEventLine begins with the index from which a watch goes on.
func oldEventLine(e job.Event) string {
	from, fromRefresh := "", ""
	if e.From.Valid() {
		from, fromRefresh = e.From.String(), e.FromRefresh.String()
	}
	line := fmt.Sprintf("%d %s job %d %s: %s", e.Index, e.At, e.Job, e.Kind, edge(from, e.To.String()))
	if refresh := edge(fromRefresh, e.ToRefresh.String()); refresh != job.RefreshNotRequired.String() {
		line += ", refresh " + refresh
	}
	return strings.TrimSuffix(fmt.Sprintf("%s, by %s: %s", line, e.Actor, e.Reason), ": ")
}

// edge shows a change, or what stays.
func edge(from, to string) string {
	if from == "" || from == to {
		return to
	}
	return from + " -> " + to
}
