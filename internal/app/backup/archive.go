package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"
)

// Archive is a folder of snapshot files, on a disk or in an object store. Their names say which is the newest.
type Archive struct {
	place  string // as the user gave it, with a slash at the end
	folder folder
}

// archived is what the name of a file in an archive says.
type archived struct {
	name        string
	at          time.Time
	cluster     int32
	incarnation int64
	entry       uint64
}

const (
	archivedTime = "20060102T150405Z"
	archivedRest = "-cluster%d-incarnation%d-entry%d.lms"
)

func nameInArchive(c *Content) string {
	return time.UnixMilli(int64(c.CreatedAt)).UTC().Format(archivedTime) + fmt.Sprintf(archivedRest, c.ClusterID, c.Incarnation, c.RaftIndex)
}

// parseArchived returns false for a name that nameInArchive does not make.
func parseArchived(name string) (archived, bool) {
	a := archived{name: name}
	split := min(len(archivedTime), len(name))
	var err error
	if a.at, err = time.Parse(archivedTime, name[:split]); err != nil {
		return a, false
	}
	_, err = fmt.Sscanf(name[split:], archivedRest, &a.cluster, &a.incarnation, &a.entry)
	return a, err == nil && name[split:] == fmt.Sprintf(archivedRest, a.cluster, a.incarnation, a.entry)
}

// list returns the snapshots, the newest first. The journal's order decides, since a clock may have been wrong.
func (a Archive) list(ctx context.Context) ([]archived, error) {
	names, err := a.folder.List(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot list %s: %w", a.place, err)
	}
	var all []archived
	for _, name := range names {
		if s, ok := parseArchived(name); ok {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(x, y archived) int {
		return cmp.Or(cmp.Compare(y.incarnation, x.incarnation), cmp.Compare(y.entry, x.entry), cmp.Compare(y.name, x.name))
	})
	return all, nil
}

// byTime returns the snapshots up to a time, the last saved first. That differs from the journal's order if a clock was
// wrong, or if a restore from elsewhere has begun a second history with the same numbers.
func byTime(all []archived, until time.Time) []archived {
	past := slices.DeleteFunc(slices.Clone(all), func(s archived) bool { return s.at.After(until) })
	slices.SortStableFunc(past, func(x, y archived) int { return y.at.Compare(x.at) })
	return past
}

// Saved is a snapshot that was saved.
type Saved struct {
	File   string   `json:"file"`
	Size   int64    `json:"size_bytes"`
	Pruned []string `json:"pruned,omitempty"`
}

// Add verifies the snapshot that fetch writes, and stores it. Only then does it delete the same cluster's snapshots
// beyond the newest keep; 0 keeps all. It needs room for two copies in the directory for temporary files.
func (a Archive) Add(ctx context.Context, keep int, fetch func(io.Writer) error) (Saved, error) {
	f, err := os.CreateTemp("", "lancemaster-save-")
	if err != nil {
		return Saved{}, fmt.Errorf("cannot keep the snapshot for its check: %w; TMPDIR names another directory for it", err)
	}
	defer discard(f)
	if err := fetch(f); err != nil {
		return Saved{}, err
	}
	c, err := Inspect(ctx, f.Name())
	if err != nil {
		return Saved{}, fmt.Errorf("nothing was saved: %w", err)
	}
	name := nameInArchive(c)
	saved := Saved{File: a.place + name, Size: c.Size}
	// A file of this name has the same state, from a request that was repeated.
	if err := a.folder.Create(ctx, name, io.NewSectionReader(f, 0, c.Size)); err != nil && !errors.Is(err, fs.ErrExist) {
		return Saved{}, fmt.Errorf("cannot write %s: %w", saved.File, err)
	}
	if keep == 0 {
		return saved, nil
	}
	if saved.Pruned, err = a.prune(ctx, c.ClusterID, keep, name); err != nil {
		return saved, fmt.Errorf("%s was saved, but older snapshots are left: %w", saved.File, err)
	}
	return saved, nil
}

// prune keeps the newest by either order. It spares other clusters' snapshots: one that was founded by mistake must not push out those of the lost one.
func (a Archive) prune(ctx context.Context, cluster int32, keep int, added string) (pruned []string, err error) {
	all, err := a.list(ctx)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(all, func(s archived) bool { return s.name == added })
	if i < 0 {
		return nil, errors.New("the folder does not list the new one yet")
	}
	now := all[i].at
	own := slices.DeleteFunc(all, func(s archived) bool { return s.cluster != cluster })
	recent := byTime(own, now)
	recent = recent[:min(keep, len(recent))]
	for _, s := range own[min(keep, len(own)):] {
		if s.name == added || slices.Contains(recent, s) {
			continue
		}
		if err := a.folder.Remove(ctx, s.name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return pruned, fmt.Errorf("cannot delete %s: %w", s.name, err)
		}
		pruned = append(pruned, a.place+s.name)
	}
	return pruned, nil
}

// newest returns the name of the newest snapshot. It does not choose between clusters, or between histories.
func (a Archive) newest(ctx context.Context) (string, error) {
	all, err := a.list(ctx)
	if err != nil {
		return "", err
	}
	if len(all) == 0 {
		return "", fmt.Errorf("%s has no snapshot that was saved to it as a folder; correct it, or name a file", a.place)
	}
	seen := map[int32]bool{}
	var files []string
	for _, s := range all {
		if !seen[s.cluster] {
			seen[s.cluster] = true
			files = append(files, a.place+s.name)
		}
	}
	if len(files) > 1 {
		return "", fmt.Errorf("%s has snapshots of %d clusters; name the newest of one: %s", a.place, len(files), strings.Join(files, " or "))
	}
	if recent := byTime(all, time.Now()); len(recent) > 0 && recent[0] != all[0] {
		return "", fmt.Errorf("%s was saved last, but %s is further in the journal, as after a restore of an older file; name one of them",
			a.place+recent[0].name, a.place+all[0].name)
	}
	return all[0].name, nil
}

// discard ends a temporary file. A failure leaves only garbage.
func discard(f *os.File) {
	_ = f.Close()
	_ = os.Remove(f.Name())
}
