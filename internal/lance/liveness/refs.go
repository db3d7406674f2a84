package liveness

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// mainBranch is what older Java clients stored for the main branch. Lance stores null.
const mainBranch = "main"

// reference is the file of a tag or a branch. The engine's lancelib/refs.py reads it in the same way.
type reference struct {
	Branch, ParentBranch   string // empty, or mainBranch
	Version, ParentVersion versionNumber
	// Identifier leads from main to a branch, also through branches that were deleted.
	Identifier struct {
		Forks [][]any `json:"version_mapping"`
	}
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

// onMain returns the version of the main branch that it needs, or 0.
func (r reference) onMain() int64 {
	if cmp.Or(r.Branch, r.ParentBranch, mainBranch) == mainBranch {
		return int64(max(r.Version, r.ParentVersion))
	}
	if forks := r.Identifier.Forks; len(forks) > 0 && len(forks[0]) > 0 {
		version, _ := forks[0][0].(float64)
		if version < math.MaxInt64 {
			return int64(version)
		}
	}
	return 0
}

// referenced returns the versions of the main branch that the tags or the branches of a dataset need, ascending.
func referenced(ctx context.Context, in tablefs.Folder, kind string) ([]int64, error) {
	refs, err := readReferences(ctx, in, kind)
	return onMain(refs), err
}

func onMain(refs []reference) (versions []int64) {
	for _, r := range refs {
		if version := r.onMain(); version > 0 {
			versions = append(versions, version)
		}
	}
	return ascending(versions)
}

// readReferences reads the tags or the branches of a dataset. With an error, it returns those that it has read.
func readReferences(ctx context.Context, in tablefs.Folder, kind string) (refs []reference, err error) {
	files, err := tablefs.ListFiles(ctx, in, lance.RefsDir+kind)
	for _, f := range files {
		isSidecar := strings.HasPrefix(f.Path, lance.RefsDir+kind+"._") // of macOS
		if isSidecar || !strings.HasSuffix(f.Path, ".json") {
			continue
		}
		var r reference
		if unread := readJSON(ctx, in, f, &r); unread != nil && !errors.Is(unread, fs.ErrNotExist) {
			err = cmp.Or(err, fmt.Errorf("cannot read %s: %w", safetext.ShortQuote(f.Path), unread))
			if _, damaged := errors.AsType[*json.SyntaxError](unread); !damaged {
				break
			}
		}
		refs = append(refs, r)
	}
	return refs, err
}
