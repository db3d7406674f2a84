package job

import "fmt"

// What an application's Lance must be at least, as measured with pylance 15 in the worker. The table of index types has
// the same for each type.
var (
	// CurrentLance reads all that workers write.
	CurrentLance = Lance(15, 0)
	// textFormat2Since works with the default format of full-text indexes. Older ones get format 1.
	textFormat2Since = Lance(6, 0)
	optimizeSince    = Lance(0, 39)
	compactSince     = Lance(0, 33)
)

// CheckReader refuses work whose result an application on an old Lance could not use. types are those of the indexes
// that the work writes. One that is not known passes: the worker, which can find it out, checks UnreadableTypes.
func CheckReader(reader LanceVersion, m Mutation, types ...IndexType) *Refusal {
	var what string
	var need LanceVersion
	switch m {
	case MutationOptimize:
		what, need = "an optimized index", optimizeSince
	case MutationCompact:
		what, need = "a compaction", compactSince
	default:
	}
	for _, t := range types {
		if since := t.since(m); since > need {
			what, need = fmt.Sprintf("the %s index that this writes", t), since
		}
	}
	if !reader.Before(need) {
		return nil
	}
	return refuse(CodeReaderTooOld, fmt.Sprintf("the table is used with %s, and %s needs %s or newer", reader, what, need),
		"upgrade the application; if you have, say so with --oldest-reader lance-"+need.Number())
}

// UnreadableTypes returns the types of the indexes that a job must not write, and which Lance each needs.
func (s *Spec) UnreadableTypes() map[string]string {
	types := map[string]string{}
	for _, d := range indexTypes {
		if since := d.Name.since(s.Mutation); s.OldestReader.Before(since) {
			types[string(d.Name)] = since.String()
		}
	}
	return types
}

// since is the oldest Lance that can use an index of this type after a mutation.
func (t IndexType) since(m Mutation) LanceVersion {
	d, _ := findIndexType(string(t))
	// A compaction only remaps the row addresses in an index, which leaves the early formats readable.
	if m == MutationDrop || m == MutationCleanup || m == MutationCompact && d.Since <= optimizeSince {
		return 0
	}
	return d.Since
}

// NeedsOldTextFormat reports whether the job builds a full-text index for a reader that lacks the default format.
func (s *Spec) NeedsOldTextFormat() bool {
	return s.IndexType == IndexInverted && s.OldestReader.Before(textFormat2Since)
}
