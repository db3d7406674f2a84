package liveness

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

const (
	// mostHeldVersions bounds the manifests that are read for holders. Of more, an even sample is read.
	mostHeldVersions = 1000
	// several stands for more than one holder.
	several = -1
)

// Holders are the tags, pins, branches and clones of a table. No retention ends their hold on its files.
type Holders struct {
	list    []Part         // without bytes
	of      map[string]int // by unit: the position of its holder in the list, or several
	partial bool           // a tag or a branch is damaged, or some manifests were not read
}

// loan is what one clone needs of a table.
type loan struct {
	clone    string
	versions []int64
}

// ReadHolders finds those of a table. lent are the versions that clones need. Without any holder, it costs one listing.
func ReadHolders(ctx context.Context, in tablefs.Folder, lent []int64) (*Holders, error) {
	var loans []loan
	if len(lent) > 0 {
		loans = []loan{{versions: lent}}
	}
	return listHolders(ctx, in, loans)
}

func listHolders(ctx context.Context, in tablefs.Folder, loans []loan) (*Holders, error) {
	refs, err := listFiles(ctx, in, nil, lance.RefsDir)
	if err != nil || len(refs)+len(loans) == 0 {
		return &Holders{}, err
	}
	manifests, err := listFiles(ctx, in, ownFolder.MatchString, lance.VersionsDir+"/", lance.BranchesDir)
	if err != nil {
		return nil, err
	}
	return holdersAmong(ctx, in, append(refs, manifests...), loans)
}

// findLoans asks what each clone needs. One that cannot tell is left out: a cleanup refuses then, and says why.
func findLoans(ctx context.Context, in tablefs.Folder, locator string, candidates []discover.Clone) (loans []loan, _ error) {
	candidates = slices.DeleteFunc(slices.Clone(candidates), func(c discover.Clone) bool { return c.Locator == locator })
	if len(candidates) == 0 {
		return nil, nil
	}
	s, err := takeInventory(ctx, in)
	if err != nil {
		return nil, err
	}
	for i, c := range candidates {
		if versions, err := s.lent(ctx, locator, candidates[i:i+1], nil); err == nil && len(versions) > 0 {
			loans = append(loans, loan{c.Locator, versions})
		}
	}
	return loans, ctx.Err()
}

// holderSearch finds the manifests whose files each holder keeps.
type holderSearch struct {
	Holders
	histories map[string][]inspect.Manifest // by branch, ascending; that of main has no name
	owners    map[string]int                // the holder of each wanted manifest, or several
	wanted    []inspect.Manifest
}

// holdersAmong reads the holders that some files show. Those must include the references and all manifests.
func holdersAmong(ctx context.Context, in tablefs.Folder, files []tablefs.Entry, loans []loan) (*Holders, error) {
	refs, err := readReferences(ctx, in, lance.RefsDir, files)
	if _, damaged := errors.AsType[*DamageError](err); err != nil && !damaged {
		return nil, err
	}
	s := &holderSearch{Holders: Holders{of: map[string]int{}, partial: err != nil}, histories: historiesAmong(files), owners: map[string]int{}}
	parents := map[string]reference{}
	for _, r := range refs {
		if r.isTag {
			s.want(s.add(r.asPart()), r.Branch, int64(*r.Version))
		} else {
			parents[r.name] = r
		}
	}
	s.addBranches(files, parents)
	for _, l := range loans {
		s.want(s.add(Part{Kind: PartClone, Name: l.clone, Version: slices.Max(l.versions)}), "", l.versions...)
	}
	s.partial = s.partial || len(s.wanted) > mostHeldVersions
	err = inspect.EachOutline(ctx, in, inspect.Sample(inspect.ByVersion(s.wanted), mostHeldVersions), true, func(o *lance.Outline) {
		owner := s.owners[o.Path]
		claim(s.of, o.Path, owner)
		claim(s.of, o.Transaction, owner)
		for _, r := range o.Refs {
			claim(s.of, lance.Unit(r.Path), owner)
		}
	})
	return &s.Holders, err
}

// addBranches goes by the folders, as a cleanup does. A branch keeps its own folder, and the version at which it begins.
func (s *holderSearch) addBranches(files []tablefs.Entry, parents map[string]reference) {
	holders := map[string]int{}
	for _, name := range slices.Sorted(maps.Keys(s.histories)) {
		if name == "" {
			continue
		}
		history := s.histories[name]
		holders[name] = s.add(Part{Kind: PartBranch, Name: name, Version: history[len(history)-1].Version})
		s.want(holders[name], name, history[0].Version, history[len(history)-1].Version)
		if r, known := parents[name]; known {
			s.want(holders[name], r.ParentBranch, int64(*r.ParentVersion))
			s.want(holders[name], "", r.onMain())
		}
	}
	for _, f := range files {
		name, _ := splitBranch(f.Path)
		if holder, known := holders[name]; known {
			claim(s.of, heldUnit(f.Path), holder)
		}
	}
}

func (s *holderSearch) add(holder Part) int {
	s.list = append(s.list, holder)
	return len(s.list) - 1
}

// want notes that a holder keeps some versions of a branch, as far as they are there.
func (s *holderSearch) want(holder int, branch string, versions ...int64) {
	if branch == mainBranch {
		branch = ""
	}
	history := s.histories[branch]
	for _, version := range versions {
		at, found := slices.BinarySearchFunc(history, version, func(m inspect.Manifest, n int64) int { return cmp.Compare(m.Version, n) })
		if !found {
			continue
		}
		if _, again := s.owners[history[at].Path]; !again {
			s.wanted = append(s.wanted, history[at])
		}
		claim(s.owners, history[at].Path, holder)
	}
}

func claim(owners map[string]int, key string, holder int) {
	if other, claimed := owners[key]; claimed && other != holder {
		holder = several
	}
	owners[key] = holder
}

func historiesAmong(files []tablefs.Entry) map[string][]inspect.Manifest {
	inTable, retired := manifestsAmong(files)
	histories := map[string][]inspect.Manifest{"": append(inTable, retired...)}
	for _, f := range files {
		if name, _ := splitBranch(f.Path); name != "" {
			if m, ok := inspect.AsManifest(f); ok {
				histories[name] = append(histories[name], m)
			}
		}
	}
	for name, history := range histories {
		histories[name] = inspect.ByVersion(history)
	}
	return histories
}

// branchFolders are those that follow the name of a branch in a path. That name may have slashes.
var branchFolders = []string{lance.VersionsDir + "/", lance.DeletionsDir, lance.IndicesDir, lance.TransactionsDir, lance.ManagedBlobsDir, lance.DataDir}

// splitBranch returns the branch in whose folder a file is, or nothing, and its path in there.
func splitBranch(path string) (branch, rest string) {
	below, inTree := strings.CutPrefix(path, lance.BranchesDir)
	if !inTree {
		return "", path
	}
	for _, folder := range branchFolders {
		if at := strings.LastIndex(below, "/"+folder); at > 0 {
			return unescaped(below[:at]), below[at+1:]
		}
	}
	return "", path
}

// heldUnit returns the name under which holders claim a file. Only those of manifests are not random, so they keep their folder.
func heldUnit(path string) string {
	_, rest := splitBranch(path)
	if lance.FolderOf(rest) == lance.VersionsDir+"/" {
		return path
	}
	return lance.Unit(rest)
}

// holderOf returns the position of a file's holder, or several.
func (h *Holders) holderOf(path string) (holder int, held bool) {
	holder, held = h.of[heldUnit(path)]
	if !held && strings.Contains(path, "%") { // see Plan.keeperOf
		holder, held = h.of[heldUnit(unescaped(path))]
	}
	return holder, held
}

// asPart describes a tag.
func (r reference) asPart() Part {
	part := Part{Kind: PartTag, Name: r.name, Version: int64(*r.Version)}
	if expires, isPin := r.expiry(); isPin {
		part.Kind = PartPin
		part.Expires = times.MillisOf(expires)
	}
	return part
}
