package liveness

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"math"
	"regexp"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// mainBranch is what older Java clients stored for the main branch. Lance stores null.
const mainBranch = "main"

// reference is the file of a tag or a branch. Lance's own lists fail on a name that is not ASCII, and take "main" for the name
// of a branch.
type reference struct {
	Branch, ParentBranch   string // empty, or mainBranch
	Version, ParentVersion *versionNumber
	// Identifier leads from main to a branch, also through branches that were deleted.
	Identifier struct {
		Forks [][]any `json:"version_mapping"`
	}
	Metadata any

	isTag bool
	name  string
}

// versionNumber is 0 for a detached version, which has the highest bit set and needs no ref to stay.
type versionNumber int64

func (v *versionNumber) UnmarshalJSON(data []byte) error {
	var number uint64
	err := json.Unmarshal(data, &number)
	if number <= math.MaxInt64 {
		*v = versionNumber(number)
	}
	return err
}

// version returns the one that a tag names, or at which a branch begins. It is nil only in a damaged file.
func (r reference) version() *versionNumber {
	if r.isTag {
		return r.Version
	}
	return r.ParentVersion
}

// pinExpiry is the key in a tag's metadata that makes it a pin.
const pinExpiry = "lancemaster.pin.expires"

// expiry returns that of a pin. A tag whose expiry cannot be read is none, since nothing would remove it.
func (r reference) expiry() (_ time.Time, isPin bool) {
	metadata, _ := r.Metadata.(map[string]any)
	text, _ := metadata[pinExpiry].(string)
	expires, err := time.Parse(time.RFC3339, text)
	return expires, err == nil
}

// onMain returns the version of the main branch that it needs, or 0.
func (r reference) onMain() int64 {
	if cmp.Or(r.Branch, r.ParentBranch, mainBranch) == mainBranch {
		return int64(*r.version())
	}
	if forks := r.Identifier.Forks; len(forks) > 0 && len(forks[0]) > 0 {
		version, _ := forks[0][0].(float64)
		if version < math.MaxInt64 {
			return int64(version)
		}
	}
	return 0
}

func onMain(refs []reference) (versions []int64) {
	for _, r := range refs {
		if version := r.onMain(); version > 0 {
			versions = append(versions, version)
		}
	}
	return ascending(versions)
}

// The folders of the references.
const tagsDir, branchesDir = lance.RefsDir + "tags/", lance.RefsDir + "branches/"

var (
	// refFile matches that of a tag or a branch. Lance escapes the name. OpenDAL does not, so there a name can have folders.
	refFile = regexp.MustCompile(`^_refs/(tags|branches)/.+\.json$`)
	// sidecar matches what macOS puts beside a file.
	sidecar = regexp.MustCompile(`^_refs/(tags|branches)/\._[^/]*$`)
)

// refName returns that of a reference from the name of its file. An object store escapes once more what Lance has escaped.
func refName(file string) string { return unescaped(unescaped(strings.TrimSuffix(file, ".json"))) }

// referenced returns the versions of the main branch that the references in a folder need, ascending.
func referenced(ctx context.Context, in tablefs.Folder, folder string) ([]int64, error) {
	refs, err := listReferences(ctx, in, folder)
	return onMain(refs), err
}

func listReferences(ctx context.Context, in tablefs.Folder, folder string) ([]reference, error) {
	files, err := listFiles(ctx, in, nil, folder)
	if err != nil {
		return nil, err
	}
	return readReferences(ctx, in, folder, files)
}

// readReferences reads those among some listed files. One may have been moved or deleted since, so a failure counts only if it
// comes again after a second listing of their folder. With a [DamageError], it returns the whole ones.
func readReferences(ctx context.Context, in tablefs.Folder, folder string, files []tablefs.Entry) ([]reference, error) {
	if refs, err := readListedReferences(ctx, in, files); err == nil {
		return refs, nil
	}
	tablefs.ListAfresh(ctx)
	files, err := listFiles(ctx, in, nil, folder)
	if err != nil {
		return nil, err
	}
	return readListedReferences(ctx, in, files)
}

func readListedReferences(ctx context.Context, in tablefs.Folder, listed []tablefs.Entry) (refs []reference, damage error) {
	var files []tablefs.Entry
	for _, f := range listed {
		if strings.HasPrefix(f.Path, lance.RefsDir) && refFile.MatchString(f.Path) && !sidecar.MatchString(f.Path) {
			files = append(files, f)
		}
	}
	contents := make([][]byte, len(files))
	err := inspect.InTurns(ctx, in, len(files), func(ctx context.Context, i int) (err error) {
		contents[i], err = readWhole(ctx, in, files[i])
		if errors.Is(err, fs.ErrNotExist) {
			return &lance.Error{Code: lance.Unreadable, File: files[i].Path, Reason: "it is listed, but was not found"}
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	for i, f := range files {
		_, name, _ := strings.Cut(strings.TrimPrefix(f.Path, lance.RefsDir), "/")
		r := reference{isTag: strings.HasPrefix(f.Path, tagsDir), name: refName(name)}
		err := json.Unmarshal(bytes.TrimPrefix(contents[i], []byte("\ufeff")), &r) // an editor may have saved it
		if err == nil && r.version() == nil {
			err = errors.New("it names no version")
		}
		if err == nil {
			refs = append(refs, r)
		} else if damage == nil {
			damage = &DamageError{f.Path, err}
		}
	}
	return refs, damage
}
