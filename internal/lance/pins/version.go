package pins

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

func newestVersion(ctx context.Context, in tablefs.Folder) (int64, error) {
	list, err := inspect.ListManifests(ctx, in, 1)
	if err != nil {
		return 0, err
	}
	if len(list) == 0 {
		return 0, &lance.Error{Code: lance.DatasetMissing, Reason: "there is no Lance table", Step: remedy.Do("check the name of the table")}
	}
	return list[0].Version, nil
}

// openManifest returns fs.ErrNotExist for a version that is gone, or that a cleanup has retired.
func openManifest(ctx context.Context, in tablefs.Folder, version int64) (file lance.Object, path string, err error) {
	for _, scheme := range []lance.NamingScheme{lance.V2, lance.V1} {
		path = lance.VersionsDir + "/" + scheme.Manifest(version)
		if file, err = in.OpenPath(ctx, path); !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return file, path, err
}

func manifestSize(ctx context.Context, in tablefs.Folder, version int64) (int64, error) {
	file, _, err := openManifest(ctx, in, version)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	return file.Size(), nil
}

func gone(version int64) *refuse.Refusal {
	return refuse.With(refuse.CodeNotFound, fmt.Sprintf("the table has no version %d; a cleanup may have removed it", version), "pin another version")
}

// contents are the files that a version names in the table's own folder, sorted.
type contents []string

func readContents(ctx context.Context, in tablefs.Folder, version int64) (files contents, _ error) {
	file, path, err := openManifest(ctx, in, version)
	var o *lance.Outline
	if err == nil {
		defer file.Close()
		o, err = lance.DecodeOutline(ctx, file, path, true)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, gone(version)
	case lance.CodeOf(err) == lance.ManifestDamaged:
		return nil, refuse.New(refuse.CodeDatasetDamaged, fmt.Sprintf("version %d is damaged: %v", version, err), verifyIt)
	case err != nil:
		return nil, err
	}
	for _, r := range o.Refs {
		if !r.Borrowed {
			files = append(files, r.Path)
		}
	}
	slices.Sort(files)
	return files, nil
}

var verifyIt = remedy.Run("pin another version, or see what is damaged with", remedy.Lancemaster("verify", remedy.Table))

// digest tells whether a version has been written again with other files.
func (c contents) digest() [sha256.Size]byte { return sha256.Sum256([]byte(strings.Join(c, "\n"))) }

// checkPresent refuses a version that lacks a file. An index that does not list its files needs only its folder.
func (c contents) checkPresent(ctx context.Context, in tablefs.Folder, version int64) error {
	missing, folders := map[string]bool{}, map[string]bool{}
	for _, path := range c {
		top, _, _ := strings.Cut(path, "/")
		missing[path] = true
		folders[top+"/"] = true
	}
	found := func(f tablefs.Entry) bool {
		delete(missing, f.Path)
		delete(missing, lance.Unit(f.Path))
		return len(missing) > 0
	}
	for folder := range folders {
		if err := tablefs.WalkLinked(ctx, in, folder, found, tablefs.Links{Dangling: func(string) error { return nil }}); err != nil {
			return err
		}
	}
	if len(missing) == 0 {
		return nil
	}
	first := safetext.ShortEscape(slices.Min(slices.Collect(maps.Keys(missing))))
	return refuse.New(refuse.CodeDatasetDamaged, fmt.Sprintf("version %d lacks %s; a cleanup may be removing it", version, first), verifyIt)
}
