package liveness

import (
	"cmp"
	"context"
	"strings"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// account is a Space while it is added up.
type account struct{ Space }

// preview makes the plan of a cleanup without an engine, and counts each file for what keeps it.
func preview(ctx context.Context, in tablefs.Folder, terms Terms) (*Plan, *account, error) {
	terms.besideCleanup = true
	p, err := Make(ctx, in, terms)
	if err != nil {
		return nil, nil, err
	}
	s := new(account)
	s.RecoverableFiles = p.guessReturned(ctx, in)
	p.KeepReturned(s.RecoverableFiles)
	p.KeepEvidence()
	retired := p.numbers(func(v *Version) bool { return v.Retired && v.keeper == 0 }) // the others come back
	s.ColumnChangeVersion = p.KeepWitnesses(retired, nil).ForColumns
	s.LostTagNames, _ = p.lostTags()
	s.ExpiredVersions = int64(len(p.Going()) - len(retired))

	dead := p.Dead()
	unnamed, checkpoints := p.SplitCheckpoints(measured(dead.Unnamed)) // rows may refer to the other ones
	counters := map[string]*int64{}
	count := func(files []tablefs.Entry, counter *int64) {
		for _, f := range files {
			counters[f.Path] = counter
		}
	}
	count(dead.Released, &s.Expired)
	count(checkpoints, &s.Jobs)
	for _, f := range unnamed {
		if !p.mayBeOfAnother(f.Path) {
			counters[f.Path] = &s.RecentOrphans
		}
	}
	count(p.Orphans(ctx, in, terms.At, unnamed), &s.Orphans)
	for _, v := range p.versions {
		counters[v.File.Path] = s.counterOf(v.keeper)
	}
	for _, f := range measured(p.Files) {
		s.add(p, f, counters[f.Path])
	}
	return p, s, nil
}

func measured(files []tablefs.Entry) (found []tablefs.Entry) {
	for _, f := range files {
		if lance.Measured(f.Path) {
			found = append(found, f)
		}
	}
	return found
}

// add counts a file. Without a counter, it counts for its strongest keeper, or as one that no cleanup removes.
func (s *account) add(p *Plan, f tablefs.Entry, counter *int64) {
	s.Stored += f.Size
	if counter != nil {
		*counter += f.Size
		return
	}
	keeper, _ := p.keeperOf(f.Path)
	if m, isRetired := inspect.AsRetired(f); isRetired && p.inTable[m.Version] { // a move was cut short
		s.Expired += f.Size
		return
	}
	*s.counterOf(cmp.Or(keeper, newest)) += f.Size
	if keeper&newest != 0 && keeper&lasting != 0 && lance.Rewritable(f.Path) {
		s.Pinned += f.Size
		if keeper&holding != 0 {
			s.Spared += f.Size
		}
	}
	if folder, foreign := foreignIndex(f.Path); foreign && keeper == 0 {
		s.ForeignIndex = cmp.Or(s.ForeignIndex, folder)
	}
}

func (s *account) counterOf(keeper Keeper) *int64 {
	switch keeper.strongest() {
	case newest:
		return &s.Live
	case tags:
		return &s.Tags
	case branches:
		return &s.Branches
	case clones:
		return &s.Clones
	case detached:
		return &s.Detached
	case recoverable:
		return &s.Recoverable
	case lostTags:
		return &s.LostTags
	case jobs, findings:
		return &s.Jobs
	case retention:
		return &s.Retention
	case handles:
		return &s.Handles
	case lateDeletes:
		return &s.LateDeletes
	case columnChange:
		return &s.ColumnChange
	case conflicts:
		return &s.Conflicts
	default:
		return &s.Expired
	}
}

// foreignIndex matches a file in a folder that is no index of Lance, as the engine's safety/readers.py does.
func foreignIndex(path string) (folder string, found bool) {
	rest, isIndex := strings.CutPrefix(path, lance.IndicesDir)
	name, _, inFolder := strings.Cut(rest, "/")
	return lance.IndicesDir + name, isIndex && inFolder && !ofLance.MatchString(path) && strings.IndexAny(name, ".@") != 0
}
