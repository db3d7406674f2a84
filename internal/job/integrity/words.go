package integrity

import (
	"fmt"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// Words puts the counted loss of repairs into words.
func (l Loss) Words() string {
	rows := func(n int64, what string) string {
		if l.UnknownCommits > 0 {
			return "at least " + safetext.Counted(n, what)
		}
		return safetext.Counted(n, what)
	}
	var parts []string
	switch lost := rows(l.RowsLost, "row") + " lost"; {
	case l.ReadableRowsLost > 0:
		parts = append(parts, fmt.Sprintf("%s, up to %d of them readable before the repair", lost, l.ReadableRowsLost))
	case l.RowsLost > 0:
		parts = append(parts, lost+", none of them readable before the repair")
	case l.UnknownCommits == 0:
		parts = append(parts, "no row is known to be lost")
	}
	if l.RowsReturned > 0 {
		parts = append(parts, rows(l.RowsReturned, "deleted or replaced row")+" brought back")
	}
	if l.UnknownCommits > 0 {
		parts = append(parts, "the changes of "+safetext.Counted(l.UnknownCommits, "commit")+
			" are lost and cannot be counted: rows added there are gone, and rows deleted there come back")
	}
	return strings.Join(parts, "; ")
}
