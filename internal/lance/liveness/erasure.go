package liveness

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// This is the forecast of a preview, from manifests alone. The verdict is that of the engine's erasure/remnants.py.

const (
	// erasureLedger has what the engine's erasure/ledger.py knows of the history.
	erasureLedger = "_lancemaster/erasure.json"
	// commitsRead is how many commits are searched for a removal. More are taken to have one.
	commitsRead = 256
	// holdersNamed is how many holders of each kind a message names.
	holdersNamed = 3
)

// holder is a tag, a pin, a branch or a clone, with the versions of main that it keeps.
type holder struct {
	kind, name string
	versions   []int64
}

// The kinds of holders, in the words of a message.
const heldByTag, heldByPin, heldByBranch, heldByClone = "the tag", "the pin", "the branch", "the clone or permutation"

// ErasureHolders names what may keep the removed values of a dataset beyond a time. It is zero if nothing does.
func ErasureHolders(
	ctx context.Context, files *tablefs.FS, locator string, options map[string]string, clones []discover.Clone, until time.Time,
) (reason.Reason, error) {
	return tablefs.InDataset(ctx, files, locator, options, func(ctx context.Context, in tablefs.Folder) (why reason.Reason, _ error) {
		holders, err := lastingReferences(ctx, in, until)
		if err != nil || len(holders)+len(clones) == 0 {
			return why, err
		}
		s, err := takeInventory(ctx, in)
		if err != nil {
			return why, err
		}
		for i, c := range clones {
			lent, err := s.lent(ctx, locator, clones[i:i+1], nil)
			if err != nil {
				return why, err
			}
			holders = append(holders, holder{heldByClone, uri.UnescapePath(strings.TrimPrefix(c.Locator, "file://")), lent})
		}
		withValues, err := s.withRemovedValues(ctx, holders)
		return nameHolders(slices.DeleteFunc(holders, func(h holder) bool {
			return !slices.ContainsFunc(h.versions, func(version int64) bool { return withValues[version] })
		})), err
	})
}

func nameHolders(holders []holder) reason.Reason {
	var parts []string
	for _, kind := range []string{heldByTag, heldByPin, heldByBranch, heldByClone} {
		var names []string
		for _, h := range holders {
			if h.kind == kind {
				names = append(names, safetext.ShortEscape(h.name))
			}
		}
		slices.Sort(names)
		if len(names) > holdersNamed {
			parts = append(parts, fmt.Sprintf("%s %s and %d more", kind, strings.Join(names[:holdersNamed], ", "), len(names)-holdersNamed))
		} else if len(names) > 0 {
			parts = append(parts, kind+" "+strings.Join(names, ", "))
		}
	}
	if len(parts) == 0 {
		return reason.Reason{}
	}
	cure := "delete or release what is named; until then, reclaim --erase --where takes chosen rows out of all tags and branches"
	return reason.NotErased.With(strings.Join(parts, " and ") + " may keep removed values").Then(remedy.Do(cure))
}

// lastingReferences returns the tags and branches, without the pins that expire by a time. It leaves out a damaged one, which
// stops each cleanup and is named for that.
func lastingReferences(ctx context.Context, in tablefs.Folder, until time.Time) (holders []holder, _ error) {
	refs, err := listReferences(ctx, in, lance.RefsDir)
	if _, damaged := errors.AsType[*DamageError](err); err != nil && !damaged {
		return nil, err
	}
	for _, r := range refs {
		h := holder{heldByTag, r.name, []int64{r.onMain()}}
		switch expires, isPin := r.expiry(); {
		case !r.isTag:
			h.kind = heldByBranch
		case isPin && !expires.After(until):
			continue
		case isPin:
			h.kind = heldByPin
		}
		holders = append(holders, h)
	}
	return holders, nil
}

// withRemovedValues returns those of the holders' versions that name more than the files which an erasure leaves as they are.
func (s *inventory) withRemovedValues(ctx context.Context, holders []holder) (map[int64]bool, error) {
	held := map[int64]bool{}
	for _, h := range holders {
		for _, version := range h.versions {
			held[version] = true
		}
	}
	list := slices.DeleteFunc(slices.Clone(s.manifests), func(m inspect.Manifest) bool { return !held[m.Version] })
	if len(list) == 0 {
		return nil, nil
	}
	freeFrom, clean, err := s.afterErasure(ctx)
	if err != nil {
		return nil, err
	}
	found := map[int64]bool{}
	hasValues := func(r lance.Ref) bool {
		return !strings.HasPrefix(r.Path, lance.DeletionsDir) && !clean[lance.Unit(r.Path)]
	}
	list = slices.DeleteFunc(list, func(m inspect.Manifest) bool { return m.Version >= freeFrom })
	err = inspect.EachOutline(ctx, s.Folder, list, true, func(o *lance.Outline) {
		quotes := (o.Operation == lance.OpDelete || o.Operation == lance.OpUpdate) && !o.Guarded()
		found[o.Version] = quotes || slices.ContainsFunc(o.Refs, hasValues)
	})
	return found, err
}

// afterErasure returns the first version that is free of all removals, and the units of the newest one that need no rewrite.
func (s *inventory) afterErasure(ctx context.Context) (freeFrom int64, clean map[string]bool, _ error) {
	d, err := inspect.OpenSource(ctx, s.Folder, true)
	if err != nil {
		return 0, nil, err
	}
	newest, err := readRoot(ctx, s.Folder, s.manifests[len(s.manifests)-1].Entry)
	if err != nil || newest == nil {
		return 0, nil, err
	}
	if freeFrom, err = s.lastRemoval(ctx); err != nil {
		return 0, nil, err
	}
	clean = map[string]bool{}
	isMask := func(r lance.Ref) bool { return strings.HasPrefix(r.Path, lance.DeletionsDir) }
	for _, encoded := range newest.Fragments {
		_, files, err := lance.DecodeFragment(encoded)
		if err != nil {
			return 0, nil, err
		}
		isClean := !d.DeadColumns && !slices.ContainsFunc(files, isMask)
		for _, f := range files {
			clean[lance.Unit(f.Path)] = isClean
		}
		if !isClean {
			freeFrom = math.MaxInt64
		}
	}
	for _, segment := range newest.Segments {
		clean[lance.IndicesDir+segment.UUID] = freeFrom < math.MaxInt64
	}
	return freeFrom, clean, nil
}

// lastRemoval returns the first version after the rewrite of the last removal that is not erased: 0 if there is none, and the
// highest number if that rewrite is still to come.
func (s *inventory) lastRemoval(ctx context.Context) (freeFrom int64, _ error) {
	var ledger struct {
		Version  int64           `json:"version"`
		Spared   json.RawMessage `json:"spared"`
		Removals []struct {
			FreeFrom int64 `json:"free_from"`
		} `json:"removals"`
	}
	files, err := listFiles(ctx, s.Folder, nil, "_lancemaster/")
	if i := slices.IndexFunc(files, func(f tablefs.Entry) bool { return f.Path == erasureLedger }); i >= 0 {
		content, _ := readWhole(ctx, s.Folder, files[i]) // without it, the whole history has to tell
		_ = json.Unmarshal(content, &ledger)
	}
	isPending := ledger.Spared != nil
	for _, removal := range ledger.Removals {
		freeFrom = max(freeFrom, removal.FreeFrom)
		isPending = isPending || removal.FreeFrom == 0
	}
	read := max(ledger.Version, 1)
	unread := s.manifests[len(s.manifests)-1].Version - read
	if err != nil || isPending || unread > commitsRead {
		return math.MaxInt64, err
	}
	later := slices.DeleteFunc(slices.Clone(s.manifests), func(m inspect.Manifest) bool { return m.Version <= read })
	keeping := []int32{lance.OpAppend, lance.OpCreateIndex, lance.OpRewrite, lance.OpMerge, lance.OpReserveFragments, lance.OpUpdateConfig}
	err = inspect.EachOutline(ctx, s.Folder, later, false, func(o *lance.Outline) {
		if o.Guarded() || slices.Contains(keeping, o.Operation) {
			unread--
		}
	})
	if unread != 0 {
		return math.MaxInt64, err
	}
	return freeFrom, err
}
