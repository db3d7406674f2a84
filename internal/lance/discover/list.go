package discover

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// Table is a dataset's folder, and what it is known by.
type Table struct {
	Locator string
	// Alias is the locator that it would have if namespaces were folders, as ROOT/shop/orders.lance. It is empty unless a
	// namespace has registered the table under another name than its folder's.
	Alias   string
	Aside   reason.Reason // why it is left alone; zero: it is not
	Doubt   string        // why a namespace may have an alias for it that is not known
	Missing bool          // Resolve could not find it
	Link    bool          // its folder is a symbolic link
	// EmptyDatabase says that the folder is named like a table, but has only foreign subfolders without tables.
	EmptyDatabase bool

	Managed bool     // a REST catalog manages its versions, so it is set aside, but can be read by its name
	Names   []string // all that a REST catalog has or may have had for it, as CATALOG/NAME
}

// Why tables are set aside.
var (
	deregistered = reason.TableSkipped.With("its namespace does not list it: it is deregistered, or a copy")
	isRegistry   = reason.TableSkipped.With("it is the registry of a namespace, which Lance maintains itself")
	linkedFolder = reason.TableSkipped.With("it is a link to a folder").Then(remedy.Do("to maintain the tables there, create a catalog for that folder"))
)

// Place is where the table's name puts it: ROOT/NAME.lance.
func (t Table) Place() string {
	if t.Alias == "" && !strings.HasSuffix(t.Locator, lance.Suffix) {
		return uri.EscapePath(uri.UnescapePath(t.Locator) + lance.Suffix)
	}
	return cmp.Or(t.Alias, t.Locator)
}

// List finds the tables at and below a locator, and those whose names put them there. Namespaces count from the root on,
// which is the locator or a folder around it. It reads none of the tables. What could not be listed is in the error; the
// others are found all the same.
func (f *Finder) List(ctx context.Context, root, below string, options map[string]string, effort Effort) ([]Table, error) {
	top, err := f.reader.FS.Open(ctx, root, options)
	if err != nil {
		return nil, err
	}
	around, err := f.around(ctx, top, root, below, effort.turn)
	if err != nil {
		return nil, err
	}
	at := func(locator string) place {
		return place{Folder: descendant(top, root, locator), locator: locator, around: around}
	}
	first := at(below)
	first.top = true
	first.from = effort.From
	places, expected := []place{first}, strings.HasSuffix(below, lance.Suffix) && below != root // a table need not be there yet
	var failure error
	for _, n := range around {
		effort.saw(n)
		expected, failure = expected || slices.Contains(n.children, below), cmp.Or(failure, n.err)
		for alias, locator := range n.locators {
			if uri.Within(alias, below) && !uri.Within(locator, below) {
				places, expected = append(places, at(locator)), true
			}
		}
	}

	var mu sync.Mutex
	found := map[string]Table{}
	s := &search{Effort: effort, finder: f, named: true}
	s.read = func(_ context.Context, _ place, t Table) bool {
		mu.Lock()
		defer mu.Unlock()
		found[t.Locator] = t
		return true
	}
	var listing error
	s.failed = func(at string, err error) {
		mu.Lock()
		defer mu.Unlock()
		if at != below || !expected || lance.CodeOf(err) != lance.DatasetMissing {
			listing = err
		}
	}
	err = s.run(ctx, places...)
	if len(found) == 0 && err == nil && listing == nil && strings.HasSuffix(below, lance.Suffix) && below != root {
		if t, exists := around.guess(ctx, top, root, below, effort); exists {
			found[t.Locator] = t
		}
	}
	// Keys for the tables' folder may not reach the folders around it. That matters only if a table is missing.
	if len(found) > 0 && denied(failure) {
		failure = nil
	}
	return distinct(found), errors.Join(err, cmp.Or(listing, failure))
}

func denied(err error) bool {
	e, ok := errors.AsType[*lance.Error](err)
	return ok && e.Denied
}

func descendant(top tablefs.Folder, root, locator string) tablefs.Folder {
	if locator == root {
		return top
	}
	return top.In(uri.UnescapePath(strings.TrimPrefix(locator, root+"/")))
}

// distinct sorts tables by name, and sets those aside whose name [Finder.Resolve] gives to another.
func distinct(found map[string]Table) []Table {
	rank := func(t Table) int {
		return slices.Index([]bool{t.Aside.Code == "" && t.Alias != "", t.Aside.Code == "" && t.Locator == t.Place(), true}, true)
	}
	list := make([]Table, 0, len(found))
	for _, t := range found {
		list = append(list, t)
	}
	slices.SortFunc(list, func(a, b Table) int {
		if order := cmp.Compare(a.Place(), b.Place()); order != 0 {
			return order
		}
		return cmp.Compare(rank(a), rank(b))
	})
	for i := 1; i < len(list); i++ {
		if before := list[i-1]; before.Aside.Code == "" && list[i].Aside.Code == "" && list[i].Place() == before.Place() {
			list[i].Aside = reason.TableSkipped.With("its name is that of " + before.Locator).Then(remedy.Do("rename one of them"))
		}
	}
	return list
}

// Describe says what the table at a locator below a root is called, and whether it is set aside.
func (f *Finder) Describe(ctx context.Context, root, locator string, options map[string]string) (Table, error) {
	return f.among(ctx, root, locator, options, func(ctx context.Context, top tablefs.Folder, around namespaces) (Table, error) {
		t, _, _ := around.probe(ctx, top, root, locator) // a failure shows when the table is opened
		return t, nil
	})
}

// Resolve finds the table that a name stands for. The name is given as a locator, ROOT/NAME.lance. As in Lance, a
// registered table comes before a folder of that name; last comes a folder without the suffix. If there is none, the answer
// is the given locator.
func (f *Finder) Resolve(ctx context.Context, root, name string, options map[string]string) (Table, error) {
	return f.among(ctx, root, name, options, func(ctx context.Context, top tablefs.Folder, around namespaces) (Table, error) {
		var failure error
		for _, n := range around {
			if locator := n.locators[name]; locator != "" && locator != name {
				return around.describe(locator), nil
			}
			failure = cmp.Or(failure, n.err)
		}
		t, exists, err := around.probe(ctx, top, root, name)
		if t.Missing = err != nil; exists || err != nil {
			return t, nil //nolint:nilerr // the failure shows when the table is opened
		}
		if other, exists := around.guess(ctx, top, root, name, Effort{}); exists {
			return other, nil
		}
		if denied(failure) { // keys for the tables' folder may not reach the folders around it
			failure = nil
		}
		t.Missing = true
		return t, failure
	})
}

// among works with the namespaces around a locator.
func (f *Finder) among(
	ctx context.Context, root, locator string, options map[string]string, work func(context.Context, tablefs.Folder, namespaces) (Table, error),
) (Table, error) {
	return tablefs.InTime(ctx, tablefs.StoreTime, locator, func(ctx context.Context) (Table, error) {
		top, err := f.reader.FS.Open(ctx, root, options)
		if err != nil {
			return Table{}, err
		}
		around, err := f.around(ctx, top, root, locator, Effort{}.turn)
		if e, ok := errors.AsType[*lance.Error](err); ok {
			e.Dataset = locator
		}
		if err != nil {
			return Table{}, err
		}
		return work(ctx, top, around)
	})
}

// probe lists a folder, to see whether it is a table.
func (all namespaces) probe(ctx context.Context, top tablefs.Folder, root, locator string) (t Table, exists bool, err error) {
	listed, err := tablefs.InTime(ctx, tablefs.StoreTime, locator, func(ctx context.Context) (tablefs.Page, error) {
		return descendant(top, root, locator).Folders(ctx, "")
	})
	if lance.CodeOf(err) == lance.DatasetMissing {
		err = nil
	}
	return mark(listed, all.describe(locator)), isTable(listed), err
}

// guess looks for the table of a name in a folder without the suffix.
func (all namespaces) guess(ctx context.Context, top tablefs.Folder, root, name string, effort Effort) (t Table, exists bool) {
	locator := uri.EscapePath(uri.UnescapePath(strings.TrimSuffix(name, lance.Suffix)))
	if _, err := uri.Normalize(locator); err == nil && !strings.HasSuffix(locator, lance.Suffix) && effort.turn() == nil {
		t, exists, _ = all.probe(ctx, top, root, locator) // what cannot be listed is no answer
	}
	return t, exists
}
