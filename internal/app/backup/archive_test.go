package backup

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// snapshotOf returns what fetches a snapshot, whose entry grows with its jobs.
func snapshotOf(t *testing.T, cluster int32, jobs int) func(io.Writer) error {
	t.Helper()
	path, _, _ := saveFile(t, cluster, jobs)
	return func(w io.Writer) error {
		content, err := os.ReadFile(path)
		if err == nil {
			_, err = w.Write(content)
		}
		return err
	}
}

func newArchive(t *testing.T) Archive {
	t.Helper()
	a, err := OpenArchive(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func add(t *testing.T, a Archive, keep int, fetch func(io.Writer) error) (name string) {
	t.Helper()
	saved, err := a.Add(t.Context(), keep, fetch)
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Base(saved.File)
}

func wantArchived(t *testing.T, a Archive, want ...string) {
	t.Helper()
	got, err := a.folder.List(t.Context())
	slices.Sort(want)
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("the folder has %q, not %q: %v", got, want, err)
	}
}

func TestPruningKeepsTheNewestAndAllOfOthers(t *testing.T) {
	a := newArchive(t)
	foreign := add(t, a, 2, snapshotOf(t, testCluster+1, 1))
	oldest := add(t, a, 2, snapshotOf(t, testCluster, 1))
	strangers := []string{"notes.txt", oldest + ".bak"}
	for _, name := range strangers {
		writeFile(t, a.place+name, "precious")
	}
	writeFile(t, a.place+"29990101T000000Z-cluster7-incarnation1-entry1.lms", "saved under a wrong clock")

	second := add(t, a, 2, snapshotOf(t, testCluster, 2))
	third := add(t, a, 2, snapshotOf(t, testCluster, 100))
	wantArchived(t, a, append(strangers, foreign, second, third)...)
}

type fullFolder struct{ folder }

func (fullFolder) Create(context.Context, string, *io.SectionReader) error { return errNo }

func TestAFailedSaveChangesNothing(t *testing.T) {
	a := newArchive(t)
	good := add(t, a, 1, snapshotOf(t, testCluster, 1))
	newer := snapshotOf(t, testCluster, 2)
	for name, c := range map[string]struct {
		to    Archive
		fetch func(io.Writer) error
	}{
		"the download fails": {a, func(w io.Writer) error { return errors.Join(newer(w), errNo) }},
		"the upload fails":   {Archive{a.place, fullFolder{a.folder}}, newer},
		"a byte is wrong": {a, func(w io.Writer) error {
			var whole strings.Builder
			err := newer(&whole)
			damaged := []byte(whole.String())
			damaged[len(damaged)/2] ^= 1
			_, _ = w.Write(damaged)
			return err
		}},
	} {
		if _, err := c.to.Add(t.Context(), 1, c.fetch); err == nil {
			t.Errorf("%s, and it was saved", name)
		}
		wantArchived(t, a, good)
	}
}

func TestAFolderStandsForItsNewestSnapshotOfOneCluster(t *testing.T) {
	a := newArchive(t)
	add(t, a, 0, snapshotOf(t, testCluster, 1))
	newest := add(t, a, 0, snapshotOf(t, testCluster, 100))
	if s, err := Fetch(t.Context(), a.place, nil, ""); err != nil || s.Path != a.place+newest {
		t.Errorf("it stands for %s: %v", s.Path, err)
	}

	foreign := add(t, a, 0, snapshotOf(t, testCluster+1, 1))
	if _, err := Fetch(t.Context(), a.place, nil, ""); err == nil || !strings.Contains(err.Error(), newest) || !strings.Contains(err.Error(), foreign) {
		t.Errorf("with two clusters: %v", err)
	}
}

// A restore from a file cannot know the folder, and may use an incarnation again.
func TestAnAbandonedHistoryDisplacesNoLaterSnapshot(t *testing.T) {
	a := newArchive(t)
	abandoned := "19600101T000000Z-cluster7-incarnation1-entry1000000.lms"
	writeFile(t, a.place+abandoned, "from before the restore")
	first := add(t, a, 2, snapshotOf(t, testCluster, 1))
	second := add(t, a, 2, snapshotOf(t, testCluster, 2))
	wantArchived(t, a, abandoned, first, second)
	if _, err := Fetch(t.Context(), a.place, nil, ""); err == nil || !strings.Contains(err.Error(), abandoned) || !strings.Contains(err.Error(), second) {
		t.Errorf("with two histories: %v", err)
	}
}

func TestASnapshotFromStdinLeavesNoCopy(t *testing.T) {
	a := newArchive(t)
	s, err := Fetch(t.Context(), "-", strings.NewReader("a snapshot"), a.place)
	if content, _ := os.ReadFile(s.Path); err != nil || string(content) != "a snapshot" {
		t.Errorf("the copy has %q: %v", content, err)
	}
	s.Close()
	wantArchived(t, a)
}
