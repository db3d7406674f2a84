package indextype

// UnfilteredLevel is the feature level that added Unfiltered and WholeUpserts.
const UnfilteredLevel = 7

// Unfiltered is the evidence that the searches of a column have no prefilter. Empty: they have one, or nobody has watched them.
type Unfiltered string

const (
	// UnfilteredSoFar says that searches were seen, and none had one. That only overrules what the table's columns suggest.
	UnfilteredSoFar Unfiltered = "so_far"
	// UnfilteredKnown says that they were watched for long, or that the owner says so. The index may then give up its recall under filters.
	UnfilteredKnown Unfiltered = "known"
)
