package report

import (
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
)

// NewerWriters are the tables that a newer Lance than the workers' writes. They share one note.
type NewerWriters struct {
	newest readers.LanceVersion
	first  string // by name, of those that it writes
	others int
}

// Add takes in a table, with the NewerWriter of its plan.
func (w *NewerWriters) Add(table string, writer readers.LanceVersion) {
	if writer == 0 {
		return
	}
	if w.newest != 0 {
		w.others++
	}
	if writer > w.newest || writer == w.newest && table < w.first {
		w.newest = writer
		w.first = table
	}
}

// Notices returns the note, if there is such a table.
func (w *NewerWriters) Notices() reason.Notices {
	if w.newest == 0 {
		return nil
	}
	subject := w.first
	if w.others > 0 {
		subject += fmt.Sprintf(" and %d more", w.others)
	}
	return reason.Notices{newerWriter(w.newest).As(reason.Note).About(subject)}
}

func newerWriter(writer readers.LanceVersion) reason.Reason {
	return reason.NewerWriter.Withf("written by Lance %s, but maintained with Lance %s; this combination was not tested",
		writer.Number(), readers.CurrentLance.Number())
}
