package holder

import (
	"context"
	"errors"
	"path/filepath"
	"strings"

	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
)

// Place is a table or a folder of tables, named by a path or a URI. It need not exist yet.
type Place struct {
	Folder  local.Folder
	Pattern string // that the tables below the folder must fit; empty for all
}

// parsePlace reads a path or a URI, which may end in a pattern.
func parsePlace(arg string) (p Place, _ error) {
	if !local.IsFolder(arg) {
		var refusal *refuse.Refusal
		if arg, p.Pattern, refusal = hold.SplitPattern(arg); refusal != nil {
			return p, exit.Usagef("%s; %s", refusal.Message, refusal.Action)
		}
	}
	locator, err := local.Locator(arg)
	p.Folder = local.Folder(locator)
	return p, err
}

// String is how people write it.
func (p Place) String() string { return strings.TrimSuffix(p.Folder.String()+"/"+p.Pattern, "/") }

// tables returns the locators of those that exist now, and of the others in the folder that do not fit the pattern.
func (p Place) tables(ctx context.Context, finder *discover.Finder, effort discover.Effort) (locators, others []string, _ error) {
	folder := string(p.Folder.Resolved())
	root := string(namespaceOf(local.Folder(folder)))
	found, err := finder.List(ctx, root, folder, nil, effort)
	if len(found) == 0 && p.Pattern == "" && root != folder && !strings.HasSuffix(folder, lance.Suffix) && (err == nil || isMissing(err)) {
		found, err = finder.List(ctx, root, folder+lance.Suffix, nil, effort)
	}
	if isMissing(err) {
		err = nil
	}
	for _, t := range found {
		if p.Pattern == "" || (hold.Scope{Locator: folder, Pattern: p.Pattern}).Covers(t.Place()) {
			locators = append(locators, t.Locator)
		} else {
			others = append(others, t.Locator)
		}
	}
	return locators, others, err
}

// isMissing reports whether an error says that a folder does not exist. A bucket that does not is a mistake.
func isMissing(err error) bool {
	e, ok := errors.AsType[*lance.Error](err)
	return ok && e.Code == lance.DatasetMissing && !e.NoBucket
}

// namespaceOf returns the folder whose registry may have the tables of another one under other names.
func namespaceOf(f local.Folder) local.Folder {
	parent, ok := f.Parent()
	if !ok {
		return f
	}
	for above := parent; ok && f.OnDisk(); above, ok = above.Parent() {
		if local.IsFolder(filepath.Join(above.String(), "__manifest")) {
			return above
		}
	}
	if f.OnDisk() || f.IsTable() {
		return parent
	}
	return f // the keys for a folder of tables may not reach the one around it
}
