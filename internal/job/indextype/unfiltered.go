package indextype

// Unfiltered is the evidence that the searches of a column have no prefilter. Empty: their filter's columns are named, or nobody
// has watched them for long. Stored jobs may also have so_far, which is no evidence.
type Unfiltered string

const (
	// UnfilteredRefuted says that a search has had one, though its columns are not known.
	UnfilteredRefuted Unfiltered = "refuted"
	// UnfilteredWatched says that they were watched for long, and none had one.
	UnfilteredWatched Unfiltered = "watched"
	// UnfilteredStated is the word of the table's owner.
	UnfilteredStated Unfiltered = "stated"
)

// IsKnown reports whether the evidence lets an index give up its recall under filters.
func (u Unfiltered) IsKnown() bool { return u == UnfilteredWatched || u == UnfilteredStated }
