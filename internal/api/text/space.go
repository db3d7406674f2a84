package text

import (
	"cmp"
	"fmt"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance/liveness"
)

var partNames = map[liveness.PartKind]string{
	liveness.PartRows:         "current rows",
	liveness.PartManagedBlobs: "managed blobs, of any version",
	liveness.PartIndexes:      "indexes",
	liveness.PartWaste:        "deleted rows and replaced columns",
	liveness.PartKeptWaste:    "deleted rows and replaced columns that tags, branches or clones keep",
	liveness.PartShared:       "shared by several tags, pins, branches or clones",
	liveness.PartOldVersions:  "old versions and uncommitted files",
	liveness.PartMemWAL:       "MemWAL",
	liveness.PartOwn:          "lancemaster's own files",
	liveness.PartOther:        "other files",
}

// PartialSpace is said of a breakdown that may lack some of what holders keep.
const PartialSpace = "not all tags and branches were read, so they may keep some of the old versions"

// Part says what a part of a table's size is for.
func Part(p liveness.Part) string {
	switch {
	case p.Kind == liveness.PartMoreHolders:
		return "tags, pins, branches and clones: " + Grouped(int64(p.Holders)) + " more"
	case !p.IsHolder():
		return cmp.Or(partNames[p.Kind], string(p.Kind))
	}
	said := fmt.Sprintf("%s %s", p.Kind, cmp.Or(p.Name, "that this token may not see"))
	if p.Version > 0 {
		said += fmt.Sprintf(", version %d", p.Version)
	}
	if p.Kind == liveness.PartPin {
		said += ", until " + p.Expires.Time().UTC().Format(time.RFC3339)
	}
	return said
}
