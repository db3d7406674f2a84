package lance

import "strings"

// Suffix ends the name of a folder that is a dataset. Others may be, too.
const Suffix = ".lance"

// BlobSuffix ends the name of a file that holds large values of a column.
const BlobSuffix = ".blob"

// The subfolders of a dataset.
const (
	DataDir         = "data/"
	DeletionsDir    = "_deletions/"
	IndicesDir      = "_indices/"
	TransactionsDir = "_transactions/"
	RefsDir         = "_refs/"
	ManagedBlobsDir = "_blobs/"
	BranchesDir     = "tree/"
)

// HintFile names the newest version that its last writer knew.
const HintFile = VersionsDir + "/latest_version_hint.json"

// DeregisteredName marks a table that a namespace without a registry has let go.
const DeregisteredName = ".lance-deregistered"

// Unit names what a file is kept or removed with: all files of an index segment are one, and so are a data file and its
// blobs. Lance draws these names at random, so they tell files apart across datasets.
func Unit(path string) string {
	if rest, ofIndex := strings.CutPrefix(path, IndicesDir); ofIndex {
		segment, _, _ := strings.Cut(rest, "/")
		return path[:len(IndicesDir)+len(segment)]
	}
	if strings.HasSuffix(path, BlobSuffix) && !strings.HasPrefix(path, ManagedBlobsDir) {
		return path[:max(strings.LastIndexByte(path, '/'), 0)]
	}
	return strings.TrimSuffix(path, Suffix)
}

// FolderOf returns the subfolder of a dataset that a file is in or below, with its slash.
func FolderOf(path string) string { return path[:strings.IndexByte(path, '/')+1] }

// InMemWAL reports whether a file is in the folder of a MemWAL: _mem_wal, or _ID_mem_wal from Lance 15 on.
func InMemWAL(path string) bool {
	return strings.HasPrefix(path, "_") && strings.HasSuffix(FolderOf(path), memWALSuffix+"/")
}

// Measured reports whether the size of a file counts. Those of branches are in other manifests, and which managed
// blobs are in use only the rows tell. No cleanup frees those of a MemWAL.
func Measured(path string) bool {
	return !InMemWAL(path) && !strings.HasPrefix(path, "tree/") && !strings.HasPrefix(path, ManagedBlobsDir)
}

// Rewritable reports whether a compaction may write the content of a file again.
func Rewritable(path string) bool { return FolderOf(path) == DataDir || FolderOf(path) == IndicesDir }
