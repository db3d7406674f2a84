package discover

import (
	"context"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// Effort bounds what a search for tables costs.
type Effort struct {
	// Turn is called before each listing, and may wait. It may be nil.
	Turn func() error
	// Trust reports whether a folder that is registered, or named like a table, is taken for one without a listing. That
	// saves a request, but misses a database with such a name, and the marker of a deregistered table. nil trusts none.
	Trust func(locator string) bool
	// Namespaces, if not nil, is told those of each registry that is read, as folders, perhaps by many at once.
	Namespaces func(folders []string)
	// Routine says that the search repeats, and that nobody waits for it. It may then miss for a while that a name has moved.
	Routine bool
	// Named are the locators of folders, and of tables without their suffix, that count although they are in a tool folder.
	Named []string
	// Later, if not nil, is told the further pages of large folders, perhaps by many at once, and they are not listed. A search
	// with that folder and From goes on there. The folder of a namespace is always listed whole, since its names span all pages.
	Later func(folder, from string)
	From  string
}

func (e Effort) saw(n *namespace) {
	if e.Namespaces != nil {
		e.Namespaces(n.children)
	}
}

func (e Effort) turn() error {
	if e.Turn == nil {
		return nil
	}
	return e.Turn()
}

// Thorough is the effort for a person who waits: it trusts no folder but those in an object store beyond the first thousand.
func Thorough() Effort {
	var listed atomic.Int64
	return Effort{Trust: func(locator string) bool { return remote(locator) && listed.Add(1) > 1000 }}
}

func remote(locator string) bool { return uri.Scheme(locator) != "file" }

// place is a folder to look into, or the rest of one.
type place struct {
	tablefs.Folder
	locator string
	from    string
	around  namespaces
	link    bool
	top     bool // the search begins or goes on here, so it is never trusted
	trusted bool
	tool    *toolFolder // that it is in; nil: none
}

func (p place) child(name string) place {
	child := place{Folder: p.In(name), locator: uri.Below(p.locator, name), around: p.around, tool: p.tool}
	if child.tool == nil && IsToolFolder(child.locator) {
		child.tool = &toolFolder{locator: child.locator}
	}
	return child
}

// JournalName is that of a folder's journal. It holds no tables, and may be closed to whoever searches.
const JournalName = ".lancemaster"

// IsJournalName reports whether a folder is a journal, or a sync tool's conflict copy of one.
func IsJournalName(name string) bool {
	rest, found := strings.CutPrefix(name, JournalName)
	return found && (rest == "" || strings.Contains(strings.ToLower(rest), "conflict"))
}

// search walks folders, many at once.
type search struct {
	Effort
	finder *Finder
	named  bool // read the namespaces
	// read is called with each table. It may answer that a trusted folder is none, and have it looked into.
	read   func(context.Context, place, Table) (table bool)
	failed func(locator string, failure error) // and with each folder that cannot be listed
	follow func(path string) bool              // whether to look behind a link that leads to no table; nil: never
	skip   func(place) bool                    // whether a table needs no reading; nil: never

	mu      sync.Mutex
	changed sync.Cond
	busy    int
	// left are the places to look into, the last one first. So the rest of a folder waits until what was found in it is
	// done, and there are never many.
	left []place
}

func (f *Finder) search(ctx context.Context, locator string, options map[string]string, s *search) error {
	top, err := f.reader.FS.Open(ctx, locator, options)
	if err != nil {
		return err
	}
	s.finder = f
	return s.run(ctx, place{Folder: top, locator: locator, top: true})
}

func (s *search) run(ctx context.Context, places ...place) error {
	s.left, s.changed.L = places, &s.mu
	var workers sync.WaitGroup
	for range atOnce {
		workers.Go(func() { s.work(ctx) })
	}
	workers.Wait()
	return ctx.Err()
}

// work looks into places until none is left.
func (s *search) work(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for ctx.Err() == nil {
		if len(s.left) == 0 {
			if s.busy == 0 {
				break
			}
			s.changed.Wait()
			continue
		}
		next := s.left[len(s.left)-1]
		s.left = s.left[:len(s.left)-1]
		s.busy++
		s.mu.Unlock()
		var more []place
		next = s.freeIfNamed(next)
		if !s.isSettled(next) && (s.skip == nil || !s.skip(next)) {
			more = s.visit(ctx, next)
		}
		s.mu.Lock()
		s.busy--
		s.left = append(s.left, more...)
		s.changed.Broadcast()
	}
}

// visit reports a table, and returns where to look next.
func (s *search) visit(ctx context.Context, p place) (more []place) {
	t := p.around.describe(p.locator)
	t.Link = p.link
	likely := strings.HasSuffix(p.locator, lance.Suffix) || t.Alias != ""
	presumed := likely && !p.top
	if p.trusted = presumed && s.Trust != nil && s.Trust(p.locator); p.trusted && s.report(ctx, p, t) {
		return nil
	}
	p.trusted = false
	listed, err := s.list(ctx, p)
	switch {
	case ctx.Err() != nil:
		return nil
	case err != nil && presumed: // whoever reads the table learns what is wrong with it
		s.report(ctx, p, t)
		return nil
	case err != nil:
		s.fail(p, err)
		return nil
	case isTable(listed):
		s.report(ctx, p, mark(listed, t))
		if likely {
			return nil
		}
		// It may be a database as well, which had a table written into its own folder.
		listed.Names, listed.Links = slices.DeleteFunc(listed.Names, partOfTable), slices.DeleteFunc(listed.Links, partOfTable)
	case presumed && !isDatabase(listed):
		s.report(ctx, p, t)
		return nil
	case presumed && IsEmptyFolder(p.locator):
		t.EmptyDatabase = true
		s.report(ctx, p, t)
		return nil
	case p.link && !s.follows(p):
		s.reportLink(ctx, p, t)
		return nil
	}
	return s.descend(ctx, p, listed)
}

func (s *search) list(ctx context.Context, p place) (tablefs.Page, error) {
	if err := s.turn(); err != nil {
		return tablefs.Page{}, err
	}
	return tablefs.InTime(ctx, tablefs.StoreTime, p.locator, func(ctx context.Context) (tablefs.Page, error) { return p.Folders(ctx, p.from) })
}

func (s *search) follows(p place) bool {
	path, _ := uri.LocalPath(p.locator)
	return s.follow != nil && s.follow(path)
}

// reportLink tells a search for names of a link that it does not follow.
func (s *search) reportLink(ctx context.Context, p place, t Table) {
	t.Aside = linkedFolder
	if s.named && p.tool == nil {
		s.read(ctx, p, t)
	}
}

// fail passes a failure on. Many tool folders are closed to all but root, and a search for names wants nothing from them.
// A search for clones passes over a closed one only if no person has made it.
func (s *search) fail(p place, err error) {
	if p.tool == nil || !s.named && (!lance.AccessDenied(err) || p.tool.mayHaveClones()) {
		s.failed(p.locator, err)
	}
}

// report passes a table on, with the reason if no job could name it. A search for names gets a tool folder in its place.
func (s *search) report(ctx context.Context, p place, t Table) bool {
	if p.tool != nil && s.named {
		if !p.tool.reported.Swap(true) {
			s.read(ctx, place{locator: p.tool.locator}, Table{Locator: p.tool.locator, Aside: copiesOfTool})
		}
		return true
	}
	if _, err := uri.Normalize(t.Locator); err != nil && t.Aside.Code == "" {
		t.Aside = reason.TableSkipped.With(err.Error())
	}
	return s.read(ctx, p, t)
}

func (s *search) descend(ctx context.Context, p place, listed tablefs.Page) (more []place) {
	// The registry may be on a later page than its tables.
	if s.named && p.tool == nil && p.from == "" && (listed.Next != "" || slices.Contains(listed.Names, registryName)) && s.turn() == nil {
		if n := s.finder.namespace(ctx, p, p.locator); n != nil {
			p.around = append(namespaces{n}, p.around...)
			if s.saw(n); n.err != nil && ctx.Err() == nil {
				s.failed(p.locator+"/"+registryName, n.err)
			}
		}
	}
	switch {
	case listed.Next == "":
	case s.Later != nil && len(p.around) == 0 && p.tool == nil:
		s.Later(p.locator, listed.Next)
	default:
		more = append(more, place{Folder: p.Folder, locator: p.locator, from: listed.Next, around: p.around, top: true, tool: p.tool})
	}
	for _, name := range listed.Names {
		if name != registryName && !IsJournalName(name) && !asideName.MatchString(name) {
			more = append(more, p.child(name))
		}
	}
	return append(more, p.linked(listed.Links)...)
}

// linked returns the children that are links to folders, or broken links with the name of a table.
func (p place) linked(links []string) (children []place) {
	for _, name := range links {
		child := p.child(name)
		path, _ := uri.LocalPath(child.locator)
		if info, err := os.Stat(path); err == nil && info.IsDir() || err != nil && strings.HasSuffix(name, lance.Suffix) {
			child.link = true
			children = append(children, child)
		}
	}
	return children
}

func isTable(p tablefs.Page) bool {
	return slices.Contains(p.Names, lance.VersionsDir) || slices.Contains(p.Links, lance.VersionsDir)
}

// isDatabase reports whether a folder that is named like a table may hold tables instead.
func isDatabase(p tablefs.Page) bool {
	return slices.ContainsFunc(slices.Concat(p.Names, p.Links), func(name string) bool { return !partOfTable(name) })
}

// partOfTable reports whether a table's subfolder is one of Lance's own.
func partOfTable(name string) bool {
	return strings.HasPrefix(name, "_") && name != registryName || name+"/" == lance.DataDir || name+"/" == lance.BranchesDir
}

// mark heeds the marker of a deregistered table, unless a registry lists it.
func mark(p tablefs.Page, t Table) Table {
	if p.Deregistered && t.Alias == "" {
		t.Aside = deregistered
	}
	return t
}
