package pins

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/lance/holdfile"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// Needed returns the versions of main that clones and branches need. It is called only if a pin may go.
type Needed func(context.Context) ([]int64, error)

// Sweep is what has become of the lapsed pins.
type Sweep struct {
	Removed []string
	Spared  []string // for a clone or a branch
}

// String says it in a sentence, which is empty if no pin had lapsed.
func (s Sweep) String() string {
	var parts []string
	if len(s.Removed) > 0 {
		parts = append(parts, "removed "+lapsedPins(s.Removed))
	}
	if len(s.Spared) > 0 {
		parts = append(parts, "kept "+lapsedPins(s.Spared)+" for a clone or a branch")
	}
	return strings.Join(parts, "; ")
}

func lapsedPins(names []string) string {
	const few = 5
	switch {
	case len(names) == 1:
		return "the lapsed pin " + names[0]
	case len(names) > few:
		return fmt.Sprintf("the lapsed pins %s and %d more", strings.Join(names[:few], ", "), len(names)-few)
	}
	return "the lapsed pins " + strings.Join(names, ", ")
}

// Expire removes the pins that have lapsed. It looks for them by this machine's clock, and at those that are named, and then
// decides by the store's.
func (t Table) Expire(ctx context.Context, needed Needed, named ...string) (s Sweep, _ error) {
	tags, err := read(ctx, t, readTags)
	if err != nil {
		return s, err
	}
	candidates, err := read(ctx, t, func(ctx context.Context, in tablefs.Folder) ([]*tag, error) {
		leases, err := readLeases(ctx, in)
		return slices.DeleteFunc(slices.Clone(tags), func(p *tag) bool {
			return !p.isPin() || p.show(leases, "", time.Now()).State != Lapsed && !slices.Contains(named, p.name)
		}), err
	})
	if err != nil || len(candidates) == 0 {
		return s, err
	}
	versions, err := needed(ctx)
	if err != nil {
		return s, err
	}
	for _, candidate := range candidates {
		if candidate.isKeeper(versions, tags) {
			s.Spared = append(s.Spared, candidate.name)
			continue
		}
		removed, err := holdfile.Locked(ctx, t.lock(nil), func(ctx context.Context, turn holdfile.Turn) (bool, error) {
			now, shown, err := find(ctx, turn, candidate.name, "")
			if err != nil || now == nil || !now.isPin() || now.version != candidate.version || shown.State != Lapsed {
				return false, err
			}
			return true, remove(ctx, turn, now.name)
		})
		if err != nil {
			return s, err
		}
		if removed {
			s.Removed = append(s.Removed, candidate.name)
		}
	}
	return s, nil
}

// isKeeper reports whether a pin must stay for a version that is needed. Of several pins the first by name does, so that no two
// rely on each other, and none does beside a plain tag.
func (t *tag) isKeeper(needed []int64, tags []*tag) bool {
	return t.branch == "" && slices.Contains(needed, t.version) && !slices.ContainsFunc(tags, func(other *tag) bool {
		return other.branch == "" && other.version == t.version && (!other.isPin() || other.name < t.name)
	})
}

// remove deletes a tag, and the expired lease files of all pins.
func remove(ctx context.Context, turn holdfile.Turn, name string) error {
	if err := turn.Writer.Remove(ctx, tagPath(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range turn.Leases {
		if e.IsPin() && e.Expired(turn.Now) {
			_ = turn.Writer.Remove(ctx, e.Path) // it binds nobody
		}
	}
	return nil
}

// Release removes a pin whatever its time, unless its command runs. With a nil needed, it does so also if a clone needs it.
func (t Table) Release(ctx context.Context, name string, needed Needed) (Pin, error) {
	tags, err := read(ctx, t, func(ctx context.Context, in tablefs.Folder) ([]*tag, error) {
		if _, err := newestVersion(ctx, in); err != nil {
			return nil, err
		}
		return readTags(ctx, in)
	})
	if err != nil {
		return Pin{}, err
	}
	if !slices.ContainsFunc(tags, func(other *tag) bool { return other.name == name }) {
		return Pin{}, noPin(name)
	}
	var versions []int64
	if needed != nil {
		if versions, err = needed(ctx); err != nil {
			return Pin{}, err
		}
	}
	return holdfile.Locked(ctx, t.lock(nil), func(ctx context.Context, turn holdfile.Turn) (Pin, error) {
		found, shown, err := find(ctx, turn, name, "")
		switch {
		case err != nil:
			return shown, err
		case found == nil:
			return shown, noPin(name)
		case !found.isPin():
			return shown, notAPin(name, "delete it with Lance, if you mean that tag")
		case shown.State == Running:
			return shown, refuse.With(refuse.CodeInUse, fmt.Sprintf("the pin %s is in use by %s", name, shown.Holders[0]),
				"stop that command; after a kill, wait for 30 seconds")
		case found.isKeeper(versions, tags):
			why := fmt.Sprintf("a clone or a branch needs version %d, which Lance's own cleanup may remove without the pin %s", found.version, name)
			return shown, refuse.New(refuse.CodeInUse, why,
				remedy.Run("tag that version, or release the pin all the same with", remedy.Lancemaster("pin", "release", remedy.Table, name, "--force")))
		}
		return shown, remove(ctx, turn, name)
	})
}
