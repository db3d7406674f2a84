package text

import (
	"fmt"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
)

// MemWAL says what a table's write-ahead log holds that the table lacks.
func MemWAL(m *inspect.MemWAL) string {
	if m.Empty() {
		return "no backlog"
	}
	var parts []string
	if m.Entries > 0 {
		parts = append(parts, fmt.Sprintf("%d in %s (%s)", m.EntryRows, safetext.Counted(m.Entries, "unflushed WAL file"), Bytes(m.EntryBytes)))
	}
	if m.Generations > 0 {
		parts = append(parts, fmt.Sprintf("%d in %s", m.GenerationRows, safetext.Counted(m.Generations, "unmerged generation")))
	}
	rows := safetext.Counted(int(m.EntryRows+m.GenerationRows), "row")
	if m.Partial {
		rows = "at least " + rows
	}
	said := "its backlog is not known"
	if len(parts) > 0 {
		said = fmt.Sprintf("a backlog of %s in %s: %s; ordinary queries miss them until the application merges them",
			rows, safetext.Counted(m.Shards, "shard"), strings.Join(parts, ", "))
	}
	if m.Error != "" {
		said += "; not all could be read: " + m.Error
	}
	return said
}
